#!/bin/bash
# run-in.sh ROOT SCRATCH COMMAND...: runs a command in the current directory, with ROOT as its root file system. The
# kernel, devices and network are this machine's. Writes outside the current directory go to SCRATCH. All processes are
# killed when the command or the caller exits.
set -euo pipefail

enter() {
  local lower=$1 scratch=$2 directory=$PWD root=$2/root
  shift 2
  mkdir "$scratch"/{written,work,root}
  mkdir -m 1777 "$scratch/tmp"
  mount -t overlay -o "lowerdir=$lower,upperdir=$scratch/written,workdir=$scratch/work" overlay "$root"
  mount -t proc proc "$root/proc"
  mount --rbind /sys "$root/sys"
  mount --rbind /dev "$root/dev"
  mount -t tmpfs -o mode=755 tmpfs "$root/run"
  # As on an installed Debian 13, /tmp is in memory and /var/tmp is on a disk.
  mount -t tmpfs tmpfs "$root/tmp"
  mount --bind "$scratch/tmp" "$root/var/tmp"
  mkdir -p "$root$directory" "$root/before"
  mount --bind "$directory" "$root$directory"
  # Use pivot_root, because after a chroot a process that joins a mount namespace would get this machine's root.
  pivot_root "$root" "$root/before"
  cd "$directory"
  hash -r
  umount -l /before
  echo "127.0.1.1 $(hostname)" >> /etc/hosts
  exec "$@"
}

exec setpriv --pdeathsig KILL unshare --mount --pid --fork --kill-child bash -euc "$(declare -f enter); enter \"\$@\"" run-in "$@"
