import type { Machine } from "./machine.ts";

const targetName = "iqn.2026-01.test:disks";

export async function startIscsiTarget(server: Machine): Promise<void> {
  const luns = server.diskFiles.map(
    (_, index) => `$admin --op new --mode logicalunit --lun ${index + 1} -b /dev/ubd${String.fromCharCode(97 + index)}`,
  );
  await server.run(`
    tgtd
    admin="tgtadm --lld iscsi --tid 1"
    until $admin --op new --mode target -T ${targetName}; do sleep 0.2; done
    ${luns.join("\n")}
    $admin --op bind --mode target -I ALL`);
}

/** Logs in to the target and returns the devices in LUN order, which may differ from the order of their names. */
export async function loginIscsi(client: Machine, server: Machine): Promise<string[]> {
  const devices = await client.run(`
    modprobe -a crc32c iscsi_tcp sd_mod
    echo InitiatorName=iqn.2026-01.test:${client.name} >/etc/iscsi/initiatorname.iscsi
    iscsid
    iscsiadm -m discovery -t sendtargets -p ${server.address} --login >&2
    for lun in {1..${server.diskFiles.length}}; do
      until path=$(echo /sys/class/scsi_disk/*:$lun/device/block/*); [ -b "/dev/\${path##*/}" ]; do sleep 0.2; done
      echo "/dev/\${path##*/}"
    done
    udevadm settle`);
  return devices.split("\n");
}

/** LVM keeps Debian's configuration, so udev activates every volume of a group that appears. */
export async function enableLvm(machine: Machine): Promise<void> {
  await machine.run("systemd-tmpfiles --create lvm2.conf");
}

/** Creates a volume group with inactive volumes of 16 MiB, and returns their paths. */
export async function createVolumeGroup(
  machine: Machine,
  group: string,
  devices: readonly string[],
  volumes: readonly string[],
): Promise<string[]> {
  await machine.run(`
    vgcreate -q ${group} ${devices.join(" ")}
    for name in ${volumes.join(" ")}; do lvcreate -q -n $name -L 16M --activate n --zero n ${group}; done`);
  return volumes.map((name) => `/dev/${group}/${name}`);
}

/** Starts multipathd with Debian's defaults, and returns the map of the unit that `path` leads to. */
export async function startMultipath(machine: Machine, path: string): Promise<string> {
  return machine.run(`
    rm /run/udev/rules.d/*; udevadm control --reload
    modprobe dm-multipath
    map=/dev/mapper/$(multipath -a ${path} | cut -d "'" -f 2)
    systemctl start multipathd
    until [ -b $map ]; do sleep 0.2; done
    echo $map`);
}
