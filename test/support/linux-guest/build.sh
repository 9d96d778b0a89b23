#!/bin/bash
# build.sh IMAGE: builds a qcow2 disk with Debian's kernel, BusyBox and ./init. It boots from BIOS (SYSLINUX) and from
# UEFI (systemd-boot).
#   partition 1   FAT, the EFI system partition: boot loaders, kernel, initramfs
#   partition 2   ext4, mounted as /data
# Needs mtools, fdisk, e2fsprogs, kmod, qemu-utils and apt's package lists. The guest's packages are only downloaded,
# not installed.
set -euo pipefail
PATH=$PATH:/usr/sbin:/sbin
image=$(realpath "${1:?usage: build.sh IMAGE}")
init=$(realpath "$(dirname "$0")/init")
work=$(mktemp -d)
trap 'rm -rf "$work" "$image.$$"' EXIT
cd "$work"

kernel=$(apt-cache depends linux-image-cloud-amd64 | sed -n 's/.*Depends: \(linux-image-.*\)/\1/p')
version=${kernel#linux-image-}
apt-get -qq -o APT::Sandbox::User="$(id -un)" download "${kernel:?apt knows no kernel: run apt-get update}" \
  busybox-static syslinux syslinux-common systemd-boot-efi
mkdir -p tree/usr/{bin,lib}
ln -s usr/bin usr/lib tree/
for package in *.deb; do dpkg-deb --fsys-tarfile "$package" | tar -x --keep-directory-symlink -C tree; done

mkdir -p initramfs/{bin,data,dev,modules,proc,run,sys}
cp tree/bin/busybox initramfs/bin/
install -m 755 "$init" initramfs/init
depmod -b tree "$version"
modprobe -d tree -S "$version" --show-depends -a virtio_pci virtio_blk virtio_net ext4 button evdev efivarfs |
  awk '$1 == "insmod" && !listed[$2]++ { print $2 }' |
  while read -r module; do
    cp "$module" initramfs/modules/
    basename "$module" >> initramfs/modules/order
  done

# no_timer_check: the kernel's test of the timer interrupt fails on an emulated CPU of a busy machine.
options="console=ttyS0 quiet no_timer_check mitigations=off cryptomgr.notests"
mkdir -p esp/{EFI/BOOT,loader/entries}
cp "tree/boot/vmlinuz-$version" esp/vmlinuz
(cd initramfs && find . | ../tree/bin/busybox cpio -o -H newc -R 0:0 2> /dev/null) > esp/initrd
cp tree/usr/lib/systemd/boot/efi/systemd-bootx64.efi esp/EFI/BOOT/BOOTX64.EFI
printf '%s\n' "linux /vmlinuz" "initrd /initrd" "options $options" > esp/loader/entries/debian.conf
printf '%s\n' "DEFAULT debian" "LABEL debian" "LINUX /vmlinuz" "INITRD /initrd" "APPEND $options" > esp/syslinux.cfg

mib=$((1024 * 1024))
truncate -s 114M disk
sfdisk --quiet disk <<PARTITIONS
label: gpt
start=1MiB, size=48MiB, type=uefi, attrs=LegacyBIOSBootable
start=49MiB, size=64MiB, type=linux
PARTITIONS
mformat -i "disk@@$mib" -T $((48 * mib / 512)) -h 64 -s 32 -H $((mib / 512))
mcopy -i "disk@@$mib" -s esp/* ::
tree/usr/bin/syslinux --offset $mib --install disk
dd if=tree/usr/lib/syslinux/mbr/gptmbr.bin of=disk conv=notrunc status=none
mkfs.ext4 -q -F -E offset=$((49 * mib)),nodiscard disk 64M

qemu-img convert -O qcow2 disk "$image.$$"
mv "$image.$$" "$image"
