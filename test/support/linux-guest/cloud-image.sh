#!/bin/bash
# cloud-image.sh IMAGE: builds a small Debian cloud image (qcow2, BIOS and UEFI) with cloud-init, sshd, the QEMU guest
# agent and a PostgreSQL server that starts only on request. It has no user and no password, and cloud-init reads only
# the NoCloud data source. Needs root, mmdebstrap, mtools, fdisk, e2fsprogs, qemu-utils and Debian's mirror.
set -euo pipefail
PATH=$PATH:/usr/sbin:/sbin
image=$(realpath "${1:?usage: cloud-image.sh IMAGE}")
work=$(mktemp -d)
trap 'rm -rf --one-file-system "$work" "$image.$$"' EXIT
chmod 755 "$work"
cd "$work"

mmdebstrap --quiet --variant=essential --dpkgopt='path-exclude=/usr/share/doc/*' --dpkgopt='path-exclude=/usr/share/man/*' \
  --include=systemd-sysv,dbus,udev,kmod,ifupdown,isc-dhcp-client,cloud-init,sudo,openssh-server,qemu-guest-agent \
  --include=linux-image-cloud-amd64,tiny-initramfs,syslinux,syslinux-common,systemd-boot-efi,postgresql \
  --customize-hook='chroot "$1" sh -c "mktirfs -o /initrd -m no --include-modules=virtio_pci,virtio_blk \$(ls /lib/modules)"' \
  bookworm tree

# Each stage of cloud-init starts Python, which is slow on an emulated CPU. Keep only the first two stages, which set up
# the user and the network.
cat > tree/etc/cloud/cloud.cfg.d/90-test.cfg <<CONFIG
datasource_list: [NoCloud]
ssh_genkeytypes: [ed25519]
cloud_init_modules: [set_hostname, users-groups, ssh]
CONFIG
for unit in cloud-config.service cloud-final.service e2scrub_reap.service getty-static.service timers.target; do
  ln -sf /dev/null "tree/etc/systemd/system/$unit"
done
echo '/dev/vda2 / ext4 defaults 0 0' > tree/etc/fstab
echo manual | tee tree/etc/postgresql/*/main/start.conf > /dev/null
rm -f tree/etc/ssh/ssh_host_* tree/etc/hostname

mkdir -p boot/{EFI/BOOT,loader/entries}
cp tree/usr/lib/systemd/boot/efi/systemd-bootx64.efi boot/EFI/BOOT/BOOTX64.EFI
cp tree/boot/vmlinuz-* boot/vmlinuz
mv tree/initrd boot/
rm -rf tree/boot/*
# no_timer_check: the kernel's test of the timer interrupt fails on an emulated CPU of a busy machine.
options="root=/dev/vda2 rw console=ttyS0 quiet no_timer_check mitigations=off cryptomgr.notests systemd.firstboot=0 systemd.default_timeout_start_sec=600"
printf '%s\n' "DEFAULT debian" "LABEL debian" "LINUX /vmlinuz" "INITRD /initrd" "APPEND $options" > boot/syslinux.cfg
printf '%s\n' "linux /vmlinuz" "initrd /initrd" "options $options" > boot/loader/entries/debian.conf
: > tree/etc/machine-id

mib=$((1024 * 1024))
truncate -s 1536M disk
sfdisk --quiet disk <<PARTITIONS
label: dos
start=1MiB, size=31MiB, type=e, bootable
start=32MiB, type=linux
PARTITIONS
mformat -i "disk@@$mib" -T $((31 * mib / 512)) -h 64 -s 32 -H $((mib / 512))
mcopy -i "disk@@$mib" -s boot/* ::
tree/usr/bin/syslinux --offset $mib --install disk
dd if=tree/usr/lib/syslinux/mbr/mbr.bin of=disk conv=notrunc status=none
mkfs.ext4 -q -F -d tree -E offset=$((32 * mib)),nodiscard disk 1504M

qemu-img convert -O qcow2 disk "$image.$$"
mv "$image.$$" "$image"
