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
    done`);
  return devices.split("\n");
}

/** Drop-in line that lets the agent create device nodes on a machine without udev. See {@link enableLvm}. */
export const withoutUdev = "CapabilityBoundingSet=CAP_MKNOD";

/** LVM creates device nodes itself, because the machines have no udev. Nothing is activated automatically. */
export async function enableLvm(machine: Machine): Promise<void> {
  await machine.run(`
    modprobe dm-mod
    echo 'activation { udev_sync = 0 udev_rules = 0 monitoring = 0 }
      devices { obtain_device_list_from_udev = 0 filter = [ "r|/dev/ubdp|" ] }' >/etc/lvm/lvm.conf`);
}

/** Configures LVM as on a stock host, where udev creates the device nodes and LVM waits for it. */
export async function enableLvmWithUdev(machine: Machine): Promise<void> {
  await machine.run(`
    echo 'devices { filter = [ "r|/dev/ubdp|" ] }' >/etc/lvm/lvm.conf
    mkdir -p /run/lvm
    /usr/lib/systemd/systemd-udevd --daemon --resolve-names=never
    modprobe dm-mod`);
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
