#!/bin/bash
# Boots a root file system, such as this machine's, as a private host with systemd as pid 1. systemd-host.ts runs it in
# a new mount namespace. All writes are kept in memory. Berth is removed, and only libvirt's unit is enabled.
# The host has a simulated watchdog device, which powers it off.
#   systemd-host.sh NAME FOLDER SHARE ROOT
# FOLDER is the host's disk, a tmpfs that is empty at the first boot. SHARE is a directory that the host sees as /share.
set -e
name=$1 folder=$2 share=$3 lower=$4
mount --make-rprivate /
# Give the host its own cgroup. systemd creates its cgroups below it, and must not see those of other hosts.
groups=/sys/fs/cgroup
[ ! -d $groups/unified ] || groups=$groups/unified
mkdir "$groups/$name"
echo $$ > "$groups/$name/cgroup.procs"

mkdir -p "$folder/written" "$folder/work" "$folder/root"
mount -t overlay -o "lowerdir=$lower,upperdir=$folder/written,workdir=$folder/work" overlay "$folder/root"

inside='
root=$1 name=$2 share=$3
mount -t proc proc "$root/proc"
mount -t sysfs sysfs "$root/sys"
mount -t cgroup2 cgroup2 "$root/sys/fs/cgroup"
mount -t tmpfs -o mode=755 tmpfs "$root/run"
mount -t tmpfs tmpfs "$root/tmp"
mount -t tmpfs -o mode=755 tmpfs "$root/dev"
for device in null zero full random urandom tty; do touch "$root/dev/$device"; mount --bind "/dev/$device" "$root/dev/$device"; done
mkdir -p "$root/dev/pts" "$root/dev/shm" "$root/dev/net" "$root/share"
mount -t devpts -o newinstance,ptmxmode=666 devpts "$root/dev/pts"
mount -t tmpfs tmpfs "$root/dev/shm"
ln -s pts/ptmx "$root/dev/ptmx"
ln -s /proc/self/fd "$root/dev/fd"
mknod "$root/dev/net/tun" c 10 200 || true
mount --bind "$share" "$root/share"
install -D "$4" "$root/usr/local/lib/simulated-watchdog.sh"
mkdir -p "$root/before"
cd "$root"
pivot_root . before
hash -r
umount -l /before

if [ ! -e /.installed ]; then
  touch /.installed
  echo "$name" > /etc/hostname
  hostname "$name"
  : > /etc/machine-id
  rm -rf /etc/berth /var/lib/berth /usr/lib/berth /usr/local/bin/berth /etc/libvirt/hooks/* /etc/libvirt/qemu/*.xml /etc/libvirt/qemu/autostart/*
  rm -rf /etc/systemd/system/*.wants/* /etc/systemd/system/berth-* /var/lib/libvirt/qemu/* /var/lib/libvirt/swtpm /var/log/journal
  mkdir -p /etc/systemd/system/multi-user.target.wants
  ln -s /lib/systemd/system/libvirtd.service /etc/systemd/system/multi-user.target.wants/
  # The pipe takes the place of the link to softdog, so Berth uses it by default. Release 0.5.0 ignores it.
  printf "%s\n" "[Unit]" "DefaultDependencies=no" "Before=sysinit.target" "IgnoreOnIsolate=yes" "[Service]" "Nice=-20" \
    "RuntimeDirectory=berth-watchdog" "ExecStartPre=mkfifo -m 600 /run/berth-watchdog/device" \
    "ExecStart=/usr/local/lib/simulated-watchdog.sh /run/berth-watchdog/device systemctl poweroff -ff" \
    > /etc/systemd/system/simulated-watchdog.service
  mkdir -p /etc/systemd/system/sysinit.target.wants
  ln -s ../simulated-watchdog.service /etc/systemd/system/sysinit.target.wants/
  # In a container, root may not raise resource limits. All other settings are the defaults.
  echo "max_core = 0" > /etc/libvirt/qemu.conf
fi
# A test creates this file if the host must see each of its boots as a new boot of the kernel.
if [ -e /.own-boot-id ]; then
  cat /proc/sys/kernel/random/uuid > /run/boot-id
  mount --bind /run/boot-id /proc/sys/kernel/random/boot_id
fi
ip link set lo up
# systemd does this on a real machine, so that a sandboxed service sees what is mounted after its start.
mount --make-shared /
exec env -i container=berth-test PATH=/usr/sbin:/usr/bin:/sbin:/bin /lib/systemd/systemd --log-target=null --show-status=no
'
exec unshare --pid --uts --ipc --net --cgroup --mount --fork --kill-child bash -ec "$inside" sh "$folder/root" "$name" "$share" \
  "$(dirname "$0")/../../deploy/compose/simulated-watchdog.sh"
