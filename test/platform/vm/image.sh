#!/bin/sh
# Builds the machine image for the tests in this directory: Debian with its own kernel, systemd, AppArmor, libvirt
# and QEMU, but without Berth. Needs root, mmdebstrap, e2fsprogs and Debian's mirror, and takes a few minutes.
#
#   test/platform/vm/image.sh DIR               writes DIR/vmlinuz, DIR/initrd.img and, last, DIR/root.img
#   test/platform/vm/image.sh DIR xen           builds a Xen host, and also writes the hypervisor to DIR/xen
#   test/platform/vm/image.sh DIR kvm trixie    builds Debian 13 instead of 12
set -eu
directory=${1:?name a folder}
hypervisor=${2:-kvm}
release=${3:-bookworm}
mkdir -p "$directory"
tree=$directory/tree
rm -rf "$tree"
trap 'rm -rf "$tree"' EXIT

packages=systemd-sysv,udev,dbus,kmod,procps,iproute2,nftables,iptables,apparmor,ca-certificates
packages=$packages,linux-image-amd64,initramfs-tools,zstd,qemu-guest-agent
packages=$packages,libvirt-daemon-system,libvirt-clients,qemu-utils,dnsmasq-base
case $hypervisor in
  kvm) packages=$packages,qemu-system-x86,xorriso,virtnbdbackup ;;
  xen) packages=$packages,xen-system-amd64,libvirt-daemon-driver-xen,qemu-system-xen,socat ;;
  *) echo "image.sh: $hypervisor is neither kvm nor xen" >&2; exit 64 ;;
esac

# The initramfs needs only three kernel modules. With all of them, the emulated CPU would take a minute to unpack it.
essential_hook='mkdir -p "$1/etc/initramfs-tools/conf.d" "$1/etc/initramfs-tools/hooks"
printf "MODULES=list\nCOMPRESS=zstd\n" > "$1/etc/initramfs-tools/conf.d/berth"
printf "#!/bin/sh\n[ \"\$1\" != prereqs ] || exit 0\n. /usr/share/initramfs-tools/hook-functions\nfor m in virtio_pci virtio_blk ext4; do force_load \$m; done\n" > "$1/etc/initramfs-tools/hooks/berth"
chmod 755 "$1/etc/initramfs-tools/hooks/berth"'

# root has no password, to allow debugging on the console. Only the test machine can reach the VM.
customize_hook='rm -f "$1/etc/machine-id"; : > "$1/etc/machine-id"
chroot "$1" passwd -q -d root
printf "[Match]\nMACAddress=52:54:00:bb:00:01\n[Network]\nDHCP=yes\n" > "$1/etc/systemd/network/10-mirror.network"
printf "nameserver 10.0.2.3\n" > "$1/etc/resolv.conf"
chroot "$1" systemctl -q enable systemd-networkd'

# Copy this machine's CA certificates, because a machine behind a proxy often has its own CA.
mmdebstrap --quiet --variant=minbase --include="$packages" --essential-hook="$essential_hook" \
  --customize-hook='upload /etc/ssl/certs/ca-certificates.crt /etc/ssl/certs/ca-certificates.crt' \
  --customize-hook="$customize_hook" "$release" "$tree"
cp "$(ls "$tree"/boot/vmlinuz-* | tail -n 1)" "$directory/vmlinuz"
cp "$(ls "$tree"/boot/initrd.img-* | tail -n 1)" "$directory/initrd.img"
if [ "$hypervisor" = xen ]; then
  gzip -dc "$tree"/boot/xen-*-amd64.gz > "$directory/xen"
  # libvirt's Xen driver needs a matching CPU model, but the emulated CPU lacks vme, which even the oldest model has.
  sed -i /vme/d "$tree/usr/share/libvirt/cpu_map/x86_486.xml"
  # docs/hypervisors.md requires this AppArmor rule on every Debian 12 host.
  echo '/usr/libexec/xen-qemu-system-i386 PUx,' >> "$tree/etc/apparmor.d/local/usr.sbin.libvirtd"
  # Each of these units takes many seconds under emulated Xen.
  chroot "$tree" systemctl -q mask systemd-networkd-wait-online e2scrub_reap systemd-binfmt getty.target timers.target
fi
rm -rf "$tree"/boot/* "$tree"/var/cache/apt/archives/*.deb
mkfs.ext4 -q -L root -d "$tree" "$directory/root.img.new" 6G
mv "$directory/root.img.new" "$directory/root.img"
