#!/bin/bash
# Becomes pid 1 of a bare host for the peers that the bench measures: called by fleet-peer-hosts.ts inside fresh mount,
# net, uts, ipc and pid namespaces. Every folder that a daemon of theirs writes to is an own tmpfs. Prints its pid as the
# machine outside sees it, then waits on stdin: when the bench ends, for whatever reason, all of the host ends with it.
#   fleet-peer-host.sh HOSTNAME
set -e
read -r outer_pid _ < /proc/self/stat
hostname "$1"
mount -t proc proc /proc
umount -l /sys 2>/dev/null || true
mount -t sysfs sysfs /sys
for folder in /run /var/log /etc/keepalived; do
  mkdir -p "$folder"
  mount -t tmpfs -o mode=0755 tmpfs "$folder"
done
ip link set lo up
bash "$(dirname "$0")/fleet-cluster-set-up.sh"
echo "$outer_pid"
exec tini -- cat > /dev/null
