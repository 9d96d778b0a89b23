#!/bin/bash
# The init process of a private hypervisor host. libvirtd.ts runs it in new mount, net, uts, ipc and pid namespaces.
# Every directory that libvirt writes to is a private tmpfs, except for the shared cache of QEMU capabilities. The
# script prints its pid in the outer namespace and then waits on stdin. When the test process dies for any reason, stdin
# closes, pid 1 exits, and the kernel kills everything in the namespace.
#   private-host.sh HOSTNAME HOST_UUID CACHE SETTINGS [KEEP]
# SETTINGS are additional lines for libvirtd.conf. KEEP is a directory that serves as the host's persistent disk;
# without it, the whole host is in memory.
set -e
name=$1 host_uuid=$2 cache=$3 settings=$4 keep=$5
# /proc is still the outer one, so this reads the outer pid. It must be a builtin, because a child would read its own
# pid.
read -r outer_pid _ < /proc/self/stat

hostname "$name"
mount -t proc proc /proc
umount -l /sys 2>/dev/null || true
mount -t sysfs sysfs /sys
if [ -n "$BERTH_CONTROLLERS" ]; then
  mount -t tmpfs tmpfs /sys/fs/cgroup
  for controller in $BERTH_CONTROLLERS; do
    mkdir "/sys/fs/cgroup/$controller"
    mount -t cgroup -o "$controller" "$controller" "/sys/fs/cgroup/$controller"
  done
fi
for directory in /run /etc/libvirt /var/lib/libvirt /var/log/libvirt; do
  mkdir -p "$directory"
  mount -t tmpfs -o mode=0755 tmpfs "$directory"
done
if [ -n "$keep" ]; then
  for directory in /etc/libvirt /var/lib/libvirt /etc/berth /var/lib/berth; do
    mkdir -p "$keep$directory" "$directory"
    mount --bind "$keep$directory" "$directory"
  done
  # Generate a new boot id, as a real machine does at every boot.
  tr -d '\n' < /proc/sys/kernel/random/uuid > /run/boot-id
  mount --bind /run/boot-id /proc/sys/kernel/random/boot_id
fi
mkdir -p /run/libvirt /run/lock /run/no-drivers /etc/libvirt/qemu/networks
mkdir -p "$cache"
mount --bind "$cache" /var/cache/libvirt
ip link set lo up

mkdir -p /var/lib/libvirt/images
# Give the kvm group access to /dev/kvm, as udev does on a real host.
if [ -e /dev/kvm ]; then
  cp -a /dev/kvm /run/kvm
  chgrp kvm /run/kvm
  chmod 660 /run/kvm
  mount --bind /run/kvm /dev/kvm
fi
# Make mounts shared, as systemd does, so that later mounts propagate into the namespace that libvirt gives each QEMU.
mount --make-rshared /

# libvirt's stock settings: QEMU runs as libvirt-qemu, and libvirt changes and remembers the owners of its files.
limits=
[ -z "$BERTH_CONTROLLERS" ] || limits='"cpu", "memory"'
cat > /etc/libvirt/qemu.conf <<CONF
# Use only the cgroups that were created for this host, not those of the machine.
cgroup_controllers = [ $limits ]
# In a container, root may not raise resource limits.
max_core = 0
$BERTH_QEMU_SETTINGS
CONF
cat > /etc/libvirt/libvirtd.conf <<CONF
unix_sock_rw_perms = "0700"
auth_unix_rw = "none"
auth_unix_ro = "none"
host_uuid = "$host_uuid"
max_clients = 500
log_outputs = "3:file:/var/log/libvirt/libvirtd.log"
$settings
CONF
virtlogd -d

echo "$outer_pid"
# tini reaps orphans. Without it, a destroyed domain remains a zombie and libvirt waits 80 s for it.
[ -n "$BERTH_CONTROLLERS" ] || exec tini -- cat > /dev/null
# A frozen container cannot exit and would keep this host alive. Kill all processes first, so that none can freeze
# another container, and then thaw the cgroups.
exec tini -- sh -c 'cat; kill -9 -1; find /sys/fs/cgroup/freezer -mindepth 2 -name freezer.state | while read -r file; do echo THAWED > "$file"; done' > /dev/null
