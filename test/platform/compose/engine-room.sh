#!/bin/bash
# Becomes pid 1 of a room for a container engine: called by engine.ts inside fresh mount and pid namespaces. What the engine
# mounts and starts is in here only. Prints this process's pid as the machine outside sees it, then waits on stdin: when the
# test process dies, for whatever reason, stdin ends, pid 1 ends, and the kernel kills all that runs in here, containers too.
#   engine-room.sh IMAGES     the folder for images; memory takes its place where no layer can lie on its file system
set -e
images=$1
# /proc is still the one from outside, so this is the outer pid; a builtin, because a child would name itself.
read -r outer_pid _ < /proc/self/stat
mount -t proc proc /proc

# dockerd would take the machine's own containerd, where there is one.
[ ! -d /run/containerd ] || mount -t tmpfs tmpfs /run/containerd

# A minimal machine or a sandbox may have mounted no control groups; those that the kernel has can be looked at again.
if ! grep -q ' /sys/fs/cgroup\S* cgroup' /proc/mounts; then
  mount -t tmpfs -o mode=0755 tmpfs /sys/fs/cgroup
  for controller in $(awk '$2 > 0 && $4 == 1 { print $1 }' /proc/cgroups); do
    mkdir "/sys/fs/cgroup/$controller"
    mount -t cgroup -o "$controller" "$controller" "/sys/fs/cgroup/$controller"
  done
  grep -q ' /sys/fs/cgroup/' /proc/mounts || mount -t cgroup2 cgroup2 /sys/fs/cgroup
fi

# Empty groups of a test that was killed are all that is left of it; one that is in use stays.
find /sys/fs/cgroup -depth -type d -path '*/berth-compose-*' -exec rmdir {} + 2> /dev/null || true

mkdir -p "$images"
if [ "$(stat -f -c %T "$images")" = overlayfs ]; then
  if [ "$(awk '/^MemAvailable/ { print int($2 / 1048576) }' /proc/meminfo)" -lt 4 ]; then
    echo "images need 4 GiB of memory where the disk is an overlay itself" >&2
    exit 1
  fi
  mount -t tmpfs -o size=6g tmpfs "$images"
fi

echo "$outer_pid"
# tini reaps: the shims of containers whose parent is gone would stay as zombies.
exec tini -- cat > /dev/null
