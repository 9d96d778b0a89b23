#!/bin/bash
# ova.sh DIRECTORY: builds erp.ova, a Debian guest in the format that VMware exports. Its initramfs has only VMware's
# disk driver, so it boots on virtio only after a conversion. It appends numbers to a file, and prints each once it is
# synced. kernel.tar holds its kernel, because virt-v2v boots the host's kernel, and a test machine may have none.
set -euo pipefail
PATH=$PATH:/usr/sbin:/sbin
target=$(realpath "${1:?usage: ova.sh DIRECTORY}")
work=$(mktemp -d)
trap 'rm -rf --one-file-system "$work" "$target.$$"' EXIT
chmod 755 "$work"
cd "$work"
mkdir "$target.$$"

mmdebstrap --quiet --variant=apt --dpkgopt='path-exclude=/usr/share/doc/*' --dpkgopt='path-exclude=/usr/share/man/*' \
  --include=systemd-sysv,udev,kmod,linux-image-cloud-amd64,initramfs-tools,zstd,grub-pc \
  --essential-hook='mkdir -p "$1/etc/initramfs-tools/conf.d"; printf "MODULES=list\nCOMPRESSLEVEL=1\n" > "$1/etc/initramfs-tools/conf.d/small"' \
  --customize-hook='printf "%s\n" vmw_pvscsi sd_mod >> "$1/etc/initramfs-tools/modules"; chroot "$1" update-initramfs -u' \
  bookworm tree
version=$(ls tree/lib/modules)
tar -cf "$target.$$/kernel.tar" -C tree "boot/vmlinuz-$version" "usr/lib/modules/$version"

echo erp > tree/etc/hostname
echo '/dev/sda1 / ext4 defaults 0 0' > tree/etc/fstab
cat > tree/usr/local/bin/ledger <<'SCRIPT'
#!/bin/sh
touch /srv/ledger
while sleep 1; do
  number=$(($(wc -l < /srv/ledger) + 1))
  echo $number >> /srv/ledger && sync /srv/ledger &&
    echo "ledger $number on $(findmnt -no SOURCE /) in boot $(cat /proc/sys/kernel/random/boot_id)." > /dev/ttyS0
done
SCRIPT
chmod +x tree/usr/local/bin/ledger
printf '[Service]\nExecStart=/usr/local/bin/ledger\n' > tree/etc/systemd/system/ledger.service
ln -s ../ledger.service tree/etc/systemd/system/multi-user.target.wants/
for unit in getty-static.service serial-getty@.service timers.target; do ln -s /dev/null "tree/etc/systemd/system/$unit"; done

# no_timer_check: the kernel's test of the timer interrupt fails on an emulated CPU of a busy machine.
options="quiet no_timer_check mitigations=off cryptomgr.notests systemd.default_timeout_start_sec=600"
printf '%s\n' GRUB_TIMEOUT=0 "GRUB_CMDLINE_LINUX=\"$options\"" > tree/etc/default/grub
mkdir -p tree/boot/grub
cp -r tree/usr/lib/grub/i386-pc tree/boot/grub/
cat > tree/boot/grub/grub.cfg <<CONFIG
set timeout=0
menuentry Debian {
  linux /boot/vmlinuz-$version root=/dev/sda1 ro $options
  initrd /boot/initrd.img-$version
}
CONFIG
chroot tree grub-mkimage -O i386-pc -p '(hd0,msdos1)/boot/grub' biosdisk part_msdos ext2 > core.img

truncate -s 1G disk
echo 'start=1MiB, type=linux, bootable' | sfdisk --quiet disk
dd if=tree/usr/lib/grub/i386-pc/boot.img of=disk bs=440 count=1 conv=notrunc status=none
dd if=core.img of=disk bs=512 seek=1 conv=notrunc status=none
mkfs.ext4 -q -F -d tree -E offset=$((1024 * 1024)),nodiscard disk 1023M
qemu-img convert -O vmdk -o subformat=streamOptimized disk erp-disk1.vmdk

item() {
  echo "<Item><rasd:InstanceID>$1</rasd:InstanceID><rasd:ResourceType>$2</rasd:ResourceType>"
  shift 2
  for field; do echo "<rasd:${field%%=*}>${field#*=}</rasd:${field%%=*}>"; done
  echo "</Item>"
}
cim=http://schemas.dmtf.org/wbem/wscim/1/cim-schema/2
cat > erp.ovf <<DESCRIPTOR
<?xml version="1.0" encoding="UTF-8"?>
<Envelope xmlns="http://schemas.dmtf.org/ovf/envelope/1" xmlns:ovf="http://schemas.dmtf.org/ovf/envelope/1"
  xmlns:rasd="$cim/CIM_ResourceAllocationSettingData" xmlns:vmw="http://www.vmware.com/schema/ovf">
<References><File ovf:id="file1" ovf:href="erp-disk1.vmdk" ovf:size="$(stat -c %s erp-disk1.vmdk)"/></References>
<DiskSection><Info/><Disk ovf:diskId="disk1" ovf:fileRef="file1" ovf:capacity="1" ovf:capacityAllocationUnits="byte * 2^30"
  ovf:format="http://www.vmware.com/interfaces/specifications/vmdk.html#streamOptimized"/></DiskSection>
<NetworkSection><Info/><Network ovf:name="VM Network"/></NetworkSection>
<VirtualSystem ovf:id="erp"><Info/><Name>erp</Name>
<OperatingSystemSection ovf:id="96" vmw:osType="debian11_64Guest"><Info/></OperatingSystemSection>
<VirtualHardwareSection><Info/>
$(item 1 3 VirtualQuantity=1)
$(item 2 4 'AllocationUnits=byte * 2^20' VirtualQuantity=384)
$(item 3 6 Address=0 ResourceSubType=VirtualSCSI)
$(item 4 17 AddressOnParent=0 HostResource=ovf:/disk/disk1 Parent=3)
$(item 5 10 'ElementName=Network adapter 1' 'Connection=VM Network' ResourceSubType=VmxNet3)
</VirtualHardwareSection></VirtualSystem></Envelope>
DESCRIPTOR
sha256sum --tag erp.ovf erp-disk1.vmdk | sed 's/ (/(/; s/ =/=/' > erp.mf
tar --format=ustar -cf "$target.$$/erp.ova" erp.ovf erp.mf erp-disk1.vmdk
mv -T "$target.$$" "$target"
