#!/bin/bash
# The init process of a bare host for benchmarking other HA systems. fleet-peer-hosts.ts runs it in new mount, net, uts,
# ipc and pid namespaces. Every directory that their daemons write to is a private tmpfs. The script prints its pid in
# the outer namespace and then waits on stdin, so the whole host is killed when the benchmark exits.
#   fleet-peer-host.sh HOSTNAME
set -e
read -r outer_pid _ < /proc/self/stat
hostname "$1"
mount -t proc proc /proc
umount -l /sys 2>/dev/null || true
mount -t sysfs -o ro sysfs /sys
# A host gets no device of this machine, and so cannot open its watchdog.
mount -t tmpfs -o mode=0755 tmpfs /dev
for device in null:3 zero:5 random:8 urandom:9; do mknod -m 0666 "/dev/${device%:*}" c 1 "${device#*:}"; done
ln -s /proc/self/fd /dev/fd
for folder in /run /var/log /etc/keepalived; do
  mkdir -p "$folder"
  mount -t tmpfs -o mode=0755 tmpfs "$folder"
done
ip link set lo up
bash "$(dirname "$0")/fleet-cluster-set-up.sh"
echo "$outer_pid"
exec tini -- cat > /dev/null
