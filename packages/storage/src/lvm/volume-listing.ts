/**
 * An inactive logical volume has no device node, so only LVM's metadata shows it. Reading the metadata is slow, and
 * hangs while any disk of the host hangs. One listing therefore serves all volumes, and callers that cannot wait use
 * the latest listing.
 */
import { isDeepStrictEqual } from "node:util";
import { reasonOf } from "@berth/runtime/agent-error";
import { type BlockDevice, describeBlockDevice, type LogicalVolume } from "../block-device.ts";
import { attempt } from "../kernel-files.ts";
import { runProbe } from "../probe-process.ts";
import { configWithoutGuests } from "./device-filter.ts";
import type { VolumeName } from "./volume-path.ts";

export interface VolumeGroup {
  readonly physical: readonly string[];
  readonly layers: readonly string[] | undefined;
  readonly usesLockd: boolean;
  readonly systemId: string;
  readonly volumes: ReadonlyMap<string, ListedVolume>;
  readonly isAmbiguous: boolean;
}

export interface ListedVolume {
  /** The volume's device-mapper UUID when it is active. */
  readonly id: string;
  readonly layout: LogicalVolume["layout"];
  /** The volume's type in LVM's terms, such as `raid,raid1`. */
  readonly type: string;
  readonly pool: string | undefined;
  readonly isPartial: boolean;
  readonly autoactivates: boolean;
}

export type VolumeGroups = ReadonlyMap<string, VolumeGroup>;

/** `--readonly` takes no locks, so a hanging listing does not block activation. It also reads no kernel state. */
const command = [
  ...["env", "lvm", "fullreport", "--readonly", "--reportformat=json"],
  ...["--configreport=vg", "--options=vg_name,vg_uuid,vg_systemid,vg_lock_type,vg_autoactivation"],
  ...["--configreport=pv", "--options=pv_name,pv_major,pv_minor,pv_missing"],
  ...["--configreport=lv", "--options=lv_name,lv_uuid,lv_layout,lv_role,lv_attr,lv_autoactivation,pool_lv,origin"],
  ...["--configreport=seg", "--options=segtype", "--configreport=pvseg", "--options=pvseg_start"],
];

let groups: VolumeGroups = new Map();
let last: { readonly beganMs: number; readonly failure: Promise<string | undefined> } | undefined;
let next: Promise<string | undefined> | undefined;

/** Returns the last successful listing. The object is replaced whenever the listing changes. */
export function listedGroups(): VolumeGroups {
  return groups;
}

/**
 * Refreshes the listing. Concurrent calls share one run.
 *
 * @param maxAgeMs a listing that started less than this long ago is reused
 * @returns an error message if the listing failed
 */
export function listVolumes(maxAgeMs = 0): Promise<string | undefined> {
  if (last !== undefined && performance.now() - last.beganMs < maxAgeMs) return last.failure;
  next ??= Promise.resolve(last?.failure).then(() => {
    next = undefined;
    last = { beganMs: performance.now(), failure: readListing() };
    return last.failure;
  });
  return next;
}

async function readListing(): Promise<string | undefined> {
  const config = await configWithoutGuests().catch(reasonOf);
  if (typeof config === "string") return `LVM cannot list its volumes: ${config}`;
  const output = await runProbe("lvm", [...command, ...config] as [string, ...string[]]);
  if (output === undefined) return "LVM does not respond: one of this host's disks hangs";
  const isInstalled = !/^env: .*No such file/.test(output.stderr);
  const listed = isInstalled ? attempt(() => parseListing(String(output.stdout))) : new Map();
  if (listed === undefined) return `LVM cannot list its volumes: ${output.stderr.replaceAll(/\s+/g, " ").trim()}`;
  if (!isDeepStrictEqual(listed, groups)) groups = listed;
  return undefined;
}

type Row = Readonly<Record<string, string | undefined>>;

/** @throws if the text is not the output of `command` */
function parseListing(json: string, describe = describeBlockDevice): VolumeGroups {
  const { report } = JSON.parse(json) as { report: readonly Record<"vg" | "pv" | "lv", readonly Row[]>[] };
  const listed = new Map<string, VolumeGroup>();
  for (const { vg, pv, lv } of report) {
    const [group] = vg;
    if (!group?.vg_name) continue;
    const present = pv.filter((row) => !row.pv_missing);
    const layers = present.map((row) => describe(`/sys/dev/block/${row.pv_major}:${row.pv_minor}`).layers);
    listed.set(group.vg_name, {
      physical: present.map((row) => row.pv_name ?? ""),
      layers: layers.includes(undefined) ? undefined : layers.flatMap((each) => each ?? []),
      usesLockd: !["", "none"].includes(group.vg_lock_type ?? ""),
      systemId: group.vg_systemid ?? "",
      volumes: new Map(lv.map((row) => [row.lv_name ?? "", listedVolume(group, row)])),
      isAmbiguous: listed.has(group.vg_name),
    });
  }
  return listed;
}

function listedVolume(group: Row, row: Row): ListedVolume {
  const { lv_layout: layout = "", lv_role: role = "", lv_attr: flags = "" } = row;
  const hasSnapshots = /thick(?:origin|snapshot)/.test(role);
  const isPlain = /^(?:(?:linear|striped),?)+$/.test(layout) && !hasSnapshots;
  // The letters of lv_attr are explained in lvs(8).
  return {
    id: `LVM-${`${group.vg_uuid}${row.lv_uuid}`.replaceAll("-", "")}`,
    layout: isPlain ? "plain" : /thin|vdo/.test(layout) || role.includes("thicksnapshot") ? "pooled" : "stacked",
    type: hasSnapshots ? "snapshot" : layout,
    pool: row.pool_lv || row.origin || undefined,
    isPartial: flags[8] === "p" && !layout.includes("raid"),
    autoactivates: Boolean(group.vg_autoactivation && row.lv_autoactivation) && flags[9] !== "k",
  };
}

/** Returns an inactive volume's device from the last listing, or the reason why this host cannot activate it. */
export function inactiveDevice({ group, name }: VolumeName, listed = groups): BlockDevice | string {
  const found = listed.get(group);
  const volume = found?.volumes.get(name);
  if (found === undefined) return `no volume group ${group} is attached here, or it has a foreign system ID`;
  if (found.isAmbiguous) return `two volume groups are named ${group} here`;
  if (volume === undefined) return `volume group ${group} has no volume ${name}`;
  if (volume.isPartial) return `volume group ${group} lacks a physical volume here`;
  const { physical, layers } = found;
  return {
    id: volume.id,
    layers,
    volume: {
      group,
      name,
      layout: volume.layout,
      physical,
      pool: volume.layout === "pooled" ? volume.pool : undefined,
      isActive: false,
    },
  };
}
