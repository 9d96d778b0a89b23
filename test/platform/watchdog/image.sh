#!/bin/bash
# image.sh DIRECTORY: builds a kernel and a root directory with the watchdog drivers, BusyBox, and Debian's own shell,
# modprobe and wdctl.
set -euo pipefail
PATH=$PATH:/usr/sbin:/sbin
target=$(realpath "${1:?usage: image.sh DIRECTORY}")
work=$(mktemp -d)
trap 'rm -rf "$work" "$target.$$"' EXIT
cd "$work"

kernel=$(apt-cache depends linux-image-amd64 | sed -n 's/.*Depends: \(linux-image-.*\)/\1/p')
version=${kernel#linux-image-} root=$target.$$/root
apt-get -qq -o APT::Sandbox::User="$(id -un)" download "${kernel:?apt knows no kernel: run apt-get update}" busybox-static
mkdir -p tree/usr/{bin,lib} "$root"/{bin,dev,proc,run,sys,usr/lib,"usr/lib/modules/$version"}
ln -s usr/bin usr/lib tree/
ln -s usr/lib "$root/"
for package in *.deb; do dpkg-deb --fsys-tarfile "$package" | tar -x --keep-directory-symlink -C tree; done

depmod -b tree "$version"
modprobe -d tree -S "$version" --show-depends -a softdog i6300esb lpc_ich iTCO_wdt ipmi_si ipmi_watchdog |
  awk '$1 == "insmod" && !listed[$2]++ { print $2 }' | xargs cp -t "$root/lib/modules/$version"
cp "tree/lib/modules/$version"/modules.{order,builtin,builtin.modinfo} "$root/lib/modules/$version"
depmod -b "$root" "$version"
for program in sh modprobe wdctl; do cp "$(command -v $program)" "$root/bin/"; done
ldd "$root"/bin/* | awk '/^\t/ { for (i = 1; i <= NF; i++) if ($i ~ /^\//) print $i }' | sort -u | xargs cp --parents -t "$root"
cp tree/bin/busybox "$root/bin/"
cp "tree/boot/vmlinuz-$version" "$target.$$/vmlinuz"
mv -T "$target.$$" "$target"
