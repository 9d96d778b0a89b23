#!/bin/bash
# The init process of the namespaces that contain a private container engine and everything that it mounts or starts. It
# runs in new mount and pid namespaces, prints its pid in the outer namespace, and then waits on stdin. When the test
# process dies for any reason, stdin closes, pid 1 exits, and the kernel kills the engine and its containers.
#   engine-sandbox.sh IMAGES
# IMAGES is the image directory. A tmpfs is mounted on it if it is on overlayfs, which cannot hold image layers.
set -e
images=$1
# /proc is still the outer one, so this reads the outer pid. It must be a builtin, because a child would read its own
# pid.
read -r outer_pid _ < /proc/self/stat
mount -t proc proc /proc

# Hide the machine's containerd, which dockerd would otherwise use.
[ ! -d /run/containerd ] || mount -t tmpfs tmpfs /run/containerd

# A minimal machine or a sandbox may have no cgroups mounted. Mount the hierarchies that the kernel has.
if ! grep -q ' /sys/fs/cgroup\S* cgroup' /proc/mounts; then
  mount -t tmpfs -o mode=0755 tmpfs /sys/fs/cgroup
  for controller in $(awk '$2 > 0 && $4 == 1 { print $1 }' /proc/cgroups); do
    mkdir "/sys/fs/cgroup/$controller"
    mount -t cgroup -o "$controller" "$controller" "/sys/fs/cgroup/$controller"
  done
  grep -q ' /sys/fs/cgroup/' /proc/mounts || mount -t cgroup2 cgroup2 /sys/fs/cgroup
fi

# Remove the empty cgroups that killed tests left behind. rmdir fails for those in use.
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
# tini reaps orphaned container shims, which would otherwise remain as zombies.
exec tini -- cat > /dev/null
