/**
 * cloud-init writes a guest's network configuration once for each instance ID, and binds it to the MAC address. A new ID
 * would set the guest up again, and the setting `updates` would overwrite the operator's edits at every boot. This boot
 * hook instead replaces only the MAC address in cloud-init's files, and only if no interface has it any more.
 *
 * @param mac the address of the guest's first interface, in lower case
 */
export function macChangeHook(mac: string): string {
  return String.raw`#!/bin/sh
mac=${mac}
cd "${"$"}{1:-/}" || exit 0
exists() { grep -qsx "$1" sys/class/net/*/address; }
exists $mac || exit 0
grep -rqsi $mac etc/netplan etc/systemd/network etc/NetworkManager/system-connections etc/sysconfig/network* && exit 0

rebind() {
  key='mac-?address|hwaddr|lladdr|attr\{address\}'
  old=$(grep -siE "$key" "$1" | grep -oiE '([0-9a-f]{2}:){5}[0-9a-f]{2}' | tr A-F a-f | sort -u)
  [ "$(echo "$old" | wc -w)" = 1 ] && ! exists "$old" && sed -i "s/$old/$mac/Ig" "$1"
}
for file in etc/udev/rules.d/70-persistent-net.rules etc/udev/rules.d/85-persistent-net-cloud-init.rules; do
  rebind $file && udevadm control --reload
done
rebind etc/netplan/50-cloud-init.yaml && netplan apply
for file in etc/systemd/network/10-cloud-init-*.network; do
  rebind "$file" && systemctl --no-block try-restart systemd-networkd
done
for file in etc/NetworkManager/system-connections/cloud-init-* $(grep -ls cloud-init etc/sysconfig/network*/ifcfg-*); do
  rebind "$file" || continue
  nmcli connection load "/$file" && nmcli connection up filename "/$file" || ifup "${"$"}{file##*/ifcfg-}"
done
exit 0
`;
}
