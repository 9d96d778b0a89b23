import { randomUUID } from "node:crypto";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type DiskRecord, readDisk } from "../support/fleet/disk-record.ts";
import type { FleetHost } from "../support/fleet/fleet-host.ts";

export interface CephImage {
  read(): Promise<DiskRecord>;
}

/** The `<disk>` of the image that {@link startCeph} serves at this address. */
export function cephDiskXml(address: string): string {
  const source = `<source protocol='rbd' name='rbd/disk'><host name='${address}' port='6789'/></source>`;
  return `<disk type='network' device='disk'><driver name='qemu' type='raw'/>${source}<target dev='hda' bus='ide'/></disk>`;
}

/** One monitor and one OSD in memory, without authentication, with one empty image. It ends with its host. */
export async function startCeph(host: FleetHost, directory: string): Promise<CephImage> {
  const settings = {
    fsid: randomUUID(),
    mon_host: host.address,
    public_addr: host.address,
    ...Object.fromEntries(["cluster", "service", "client"].map((party) => [`auth_${party}_required`, "none"])),
    ...Object.fromEntries(["run_dir", "crash_dir"].map((name) => [name, directory])),
    ...Object.fromEntries(["log_file", "mon_cluster_log_file"].map((name) => [name, join(directory, "$name.log")])),
    ...Object.fromEntries(["mon", "osd"].map((daemon) => [`${daemon}_data`, join(directory, daemon)])),
    mon_data_avail_crit: 0,
    osd_objectstore: "memstore",
    osd_pool_default_size: 1,
    osd_crush_chooseleaf_type: 0,
  };
  mkdirSync(join(directory, "osd"), { recursive: true });
  const lines = Object.entries(settings).map(([name, value]) => `${name} = ${value}\n`);
  writeFileSync(join(directory, "ceph.conf"), `[global]\n${lines.join("")}`);
  const run = (line: string) =>
    host.libvirtd.run("sh", "-ec", `cd ${directory}; export CEPH_CONF=$PWD/ceph.conf; exec >>setup.log 2>&1; ${line}`);
  const osd = randomUUID();
  for (const line of [
    "ceph-mon --id only --mkfs; ceph-mon --id only",
    `ceph osd new ${osd}`,
    `ceph-osd --id 0 --mkfs --osd-uuid ${osd}; ceph-osd --id 0`,
    "ceph osd pool create rbd 1",
    "rbd create disk --size 16",
  ])
    await run(line);
  return {
    read: async () => {
      await run("rbd export --no-progress disk - >copy.img");
      return readDisk(join(directory, "copy.img"));
    },
  };
}
