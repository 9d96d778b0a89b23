#!/bin/bash
# The init process of a lab machine (machine.ts). The root file system is the test machine's, read-only.
set -e
export PATH=/usr/sbin:/usr/bin HOME=/run NO_COLOR=1
mount -t proc proc /proc
mount -t sysfs sysfs /sys
mount -t tmpfs -o mode=755 tmpfs /run
mount -t hostfs -o "$LAB" hostfs "$LAB"

# Changes to /etc, /usr, /var/lib and /var/log go to the system disk.
system=/run/system
mkdir -p $system /run/lock /dev/{pts,shm}
mount -t ext4 -o noatime /dev/ubdp $system
mkdir -p $system/{etc,usr}/{upper,work} $system/var/{lib,log}
"$PACKAGES/usr/bin/busybox" insmod "$PACKAGES"/usr/lib/uml/modules/*/kernel/fs/overlayfs/overlay.ko
for name in etc usr; do
  mount -t overlay -o "lowerdir=$PACKAGES/$name:/$name,upperdir=$system/$name/upper,workdir=$system/$name/work" overlay /$name
done
for path in /var/lib /var/log; do mount --bind $system$path $path; done
for path in /var/cache /mnt /dev/shm; do mount -t tmpfs tmpfs $path; done
mount -t devpts devpts /dev/pts
ln -s /proc/self/fd /dev/fd
ln -s fd/0 /dev/stdin
ln -s fd/1 /dev/stdout
ln -s fd/2 /dev/stderr
mkdir -m 1777 /run/tmp
export TMPDIR=/run/tmp

echo "$NAME" >/proc/sys/kernel/hostname
printf '%s: files\n' passwd group hosts services protocols rpc >/etc/nsswitch.conf
cp "$LAB/hosts" /etc/hosts
ln -sf "$NODE" /usr/bin/node
ip -batch - <<LINKS
link set lo up
address add $ADDRESS/24 dev eth0
link set eth0 up
LINKS

# The command server: each connection sends the path of a script and receives its exit status. Output goes to files,
# because a daemon may keep it open.
serve='read -r job; setsid bash -e "$job" </dev/null >"$job.out" 2>"$job.err"; echo $?'
echo "lab machine is up"
exec tini -- busybox nc -ll -p 23 -e /usr/bin/env --default-signal sh -c "$serve"
