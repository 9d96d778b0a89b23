#!/bin/bash
# agent-guest.sh DIRECTORY: builds a kernel and an initramfs that runs only the QEMU guest agent. The agent's libraries
# are copied from this machine, where QEMU already needs them.
set -euo pipefail
PATH=$PATH:/usr/sbin:/sbin
target=$(realpath "${1:?usage: agent-guest.sh DIRECTORY}")
work=$(mktemp -d)
trap 'rm -rf "$work" "$target.$$"' EXIT
cd "$work"

kernel=$(apt-cache depends linux-image-cloud-amd64 | sed -n 's/.*Depends: \(linux-image-.*\)/\1/p')
version=${kernel#linux-image-}
apt-get -qq -o APT::Sandbox::User="$(id -un)" download "${kernel:?apt knows no kernel: run apt-get update}" busybox-static qemu-guest-agent
mkdir -p tree/usr/{bin,lib} root/{bin,dev,run} "$target.$$"
ln -s usr/bin usr/lib tree/
for package in *.deb; do dpkg-deb --fsys-tarfile "$package" | tar -x --keep-directory-symlink -C tree; done

cp tree/bin/busybox tree/usr/sbin/qemu-ga root/bin/
ldd root/bin/qemu-ga | awk '{ for (i = 1; i <= NF; i++) if ($i ~ /^\//) print $i }' | xargs cp --parents -t root
depmod -b tree "$version"
{
  printf '%s\n' '#!/bin/busybox sh' '/bin/busybox --install -s /bin' 'mount -t devtmpfs devtmpfs /dev'
  modprobe -d tree -S "$version" --show-depends -a virtio_pci virtio_console virtio_blk | awk '$1 == "insmod" && !listed[$2]++ { print $2 }' |
    while read -r module; do cp "$module" root/; echo "insmod /${module##*/}"; done
  echo 'while :; do qemu-ga --statedir /run --pidfile /run/agent.pid --path /dev/vport*; sleep 1; done'
} > root/init
chmod +x root/init
# The guest agent runs hwclock after setting the system clock, so provide a stub.
mkdir root/sbin
printf '#!/bin/sh\n' | install -m 755 /dev/stdin root/sbin/hwclock

(cd root && find . | bin/busybox cpio -o -H newc -R 0:0 2> /dev/null) > "$target.$$/initrd"
cp "tree/boot/vmlinuz-$version" "$target.$$/vmlinuz"
mv -T "$target.$$" "$target"
