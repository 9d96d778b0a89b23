#!/bin/sh
# The first process of nfs-kernel.ts. Its root is the test machine's, read-only.
export PATH="/usr/sbin:/usr/bin:$TOOLS/usr/sbin:$TOOLS/sbin"
export LD_LIBRARY_PATH="$TOOLS/usr/lib/x86_64-linux-gnu:$TOOLS/lib/x86_64-linux-gnu"
(
  set -e
  mount -t proc proc /proc
  for directory in /run /var/lib /mnt; do mount -t tmpfs tmpfs "$directory"; done
  mkdir -p /run/lib/modules /var/lib/nfs/v4recovery /mnt/export /mnt/nas
  cp -rs "$TOOLS"/lib/modules/* /run/lib/modules
  depmod --basedir /run
  modprobe --dirname /run --all nfsd nfsv4
  ip link set lo up

  mount -t nfsd nfsd /proc/fs/nfsd
  mount -t tmpfs tmpfs /mnt/export
  : >/var/lib/nfs/etab
  exportfs -i -o rw,sync,no_root_squash,no_subtree_check,fsid=0 127.0.0.1:/mnt/export
  rpc.mountd --no-nfs-version 3
  rpc.nfsd --no-nfs-version 3 --grace-time 10 --lease-time 10
  mount -i -t nfs4 -o vers=4.2,addr=127.0.0.1,clientaddr=127.0.0.1 127.0.0.1:/ /mnt/nas
  "$NODE" "$SCRIPT"
)
echo o >/proc/sysrq-trigger
