import { existsSync } from "node:fs";
import { basename } from "node:path";
import type { BlockDevice } from "../block-device.ts";
import { readAttribute } from "../kernel-files.ts";
import { listedGroups } from "../lvm/volume-listing.ts";

/** A logical unit on iSCSI or Fibre Channel. */
export interface ScsiUnit {
  readonly id: string;
  /** Device nodes of the paths that the kernel considers usable. */
  readonly paths: readonly string[];
  /** Changes when a path is replaced, even by one with the same device node. */
  readonly generation?: string;
}

const scsiPath = /\/(?:session\d|rport-).*\/block\/sd[a-z]+$/;

/** Whether all data is on iSCSI or Fibre Channel units, with no replication layer in between. Does no I/O. */
export function isOnScsiUnits({ layers = [] }: BlockDevice): boolean {
  const bottom = layers.filter((layer) => !/\/virtual\/block\/dm-\d+$/.test(layer));
  return bottom.length > 0 && bottom.every((layer) => scsiPath.test(layer));
}

/**
 * For a logical volume, returns the units of its whole group, onto which it may grow while in use. Reads only sysfs.
 */
export function scsiUnitsOf({ layers = [], volume }: BlockDevice): readonly ScsiUnit[] {
  const ofGroup = (volume && listedGroups().get(volume.group)?.layers) ?? [];
  // The listing may predate the removal of a path, so check that each path still exists.
  const disks = [...new Set([...layers, ...ofGroup])].filter((layer) => scsiPath.test(layer) && existsSync(layer));
  const byId = Map.groupBy(disks, (disk) => readAttribute(`${disk}/device/wwid`) ?? basename(disk));
  return [...byId].map(([id, all]) => ({
    id: id.replaceAll(/\s+/g, " "),
    generation: all
      .map((disk) => `${disk} ${readAttribute(`${disk}/diskseq`)}`)
      .sort()
      .join(),
    paths: all
      .filter((disk) => readAttribute(`${disk}/device/state`) === "running")
      .map((disk) => `/dev/${basename(disk)}`),
  }));
}
