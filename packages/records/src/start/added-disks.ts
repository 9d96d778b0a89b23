/** Applies the checks of a start to the disks that a running guest gets, since no start precedes their first write. */
import type { GuestId } from "@berth/claims";
import { mapDisks, parseXml, readDisk, type WrittenDisk, writeXml, writtenChains } from "@berth/domain-xml";
import { guestWord } from "@berth/model";
import { originalsOf, versionsAtStart } from "../disk-versions.ts";
import { meantRecord } from "../identity/promise-meaning.ts";
import type { RecordStore } from "../record-store.ts";
import type { StateRecord } from "../state-record.ts";
import type { Task } from "../task.ts";
import { disksOf, isNewDisk } from "../written-disks.ts";
import { baseOfAnother, type DependentPorts, diskOfAnother } from "./base-of-another.ts";
import { type ChainPorts, overlaysOf, silentStorage } from "./chain-check.ts";
import { type CopyPorts, copyObstacle } from "./copy-check.ts";
import { aliasesOf } from "./new-disks.ts";
import { type OutdatedDiskPorts, outdatedDisk } from "./outdated-disks.ts";

export type AddedDiskPorts = ChainPorts &
  CopyPorts &
  OutdatedDiskPorts &
  DependentPorts & { readonly records: Pick<RecordStore, "guests"> };

export interface AddedDiskObstacle {
  readonly why: string;
  readonly isUnknown: boolean;
}

/**
 * @param xml a definition, of whose disks only those are checked that the guest does not have yet
 * @param starting the disks of a start. Without them, the guest runs with its recorded disks, and can wait for these.
 */
export function* addedDiskObstacle(
  ports: AddedDiskPorts,
  guest: GuestId,
  xml: string,
  starting?: readonly string[],
): Task<AddedDiskObstacle | undefined> {
  const [record, canWait] = [meantRecord(ports, guest), starting === undefined];
  const added = withDisks(xml, (place) => isNewDisk(record, place));
  const parse = parseXml(added);
  const tops = (parse.ok ? writtenChains(parse.root) : []).flatMap(({ images }) => images.slice(0, 1));
  const inspected = yield* ports.inspectDisks(tops.map(({ source }) => source));
  const known = { has: (path: string) => ports.records.isDiskOfAnother(path, guest) };
  for (const [index, { path, inode, status }] of inspected.entries()) {
    if (status.is === "unknown" || status.is === "denied") {
      const fact = status.is === "unknown" ? status.why : "the agent may not read its directory";
      return { why: `its disk ${tops[index]?.source.place} cannot be checked: ${fact}`, isUnknown: true };
    }
    if (path === undefined || inode === undefined) continue;
    const found = yield* overlaysOf(ports, record, path, known, canWait);
    if ("unreadable" in found) return { why: silentStorage(found.unreadable), isUnknown: true };
    if (found.length > 0)
      return { why: `its disk ${path} is the base of the overlay ${found.join(" and ")}`, isUnknown: false };
    const chain = yield* ports.backingChain(path);
    if (chain === undefined && tops[index]?.format !== "raw")
      return { why: `its disk ${path} cannot be checked: the agent cannot read its header`, isUnknown: true };
    const written = yield* writtenBase(ports, path, chain ?? []);
    if (written !== undefined) return written;
  }
  const beside = starting ?? placesOf(record?.disks ?? []);
  const unfit =
    (yield* outdatedDisk(ports, record, added, { beside })) ?? (yield* copyObstacle(ports, record, added, inspected));
  if (unfit !== undefined) return unfit;
  const harm = yield* baseOfAnother(ports, guest, added, { beside });
  return harm && { why: harm.why, isUnknown: harm.isUnknown === true };
}

/** Says why a command must not use the disks of a guest that is off: they are not all its own, or others rest on them. */
export function* foreignDisk(
  ports: AddedDiskPorts,
  guest: GuestId,
  xml: string,
  writes: boolean,
): Task<string | undefined> {
  const record = meantRecord(ports, guest);
  const withheld = record && (yield* withheldDisk(ports, record, xml));
  if (withheld !== undefined) return `${withheld.why}; ${withheld.remedy}`;
  const taken = writes ? diskOfAnother(ports, guest, xml) : undefined;
  return taken ?? (yield* baseOfAnother(ports, guest, xml, { onlyReads: !writes }))?.why;
}

/**
 * Finds a disk that policy has added since the guest last ran, and with which it must not start. A disk that policy has
 * withdrawn does not count, because the start would apply that first.
 * @param defined the disks of `xml`
 */
export function* withheldDisk(
  ports: AddedDiskPorts,
  record: StateRecord,
  xml: string,
  defined = disksOf(xml),
): Task<{ readonly why: string; readonly remedy: string } | undefined> {
  const had = record.disks.filter(({ source }) => !isNewDisk(record, source.place));
  const added = defined.filter(({ target }) => had.every((disk) => disk.target !== target));
  // After a restore all disks are new, and none of them is an addition.
  if (added.length === 0 || (had.length === 0 && record.disks.length > 0)) return undefined;
  const planned = ports.promisedDisks(record.guest, record)?.planned ?? [];
  // Without a disk that replaces another, the guest would lack both.
  const versions = versionsAtStart(record, xml, defined);
  const replaces = (place: string) =>
    originalsOf(versions[place]).some(({ latest }) => !placesOf(defined).includes(latest));
  for (const { target, source } of added) {
    if (!planned.includes(source.place) || replaces(source.place)) continue;
    const disk = withDisks(xml, (place) => place === source.place);
    const obstacle = yield* addedDiskObstacle(ports, record.guest, disk, placesOf(defined));
    const remedy = `remove that disk from the policy with \`berth detach ${guestWord(record.guest)} --disk ${target}\``;
    if (obstacle?.isUnknown === false) return { why: obstacle.why, remedy };
  }
  return undefined;
}

/** The writer's lock would keep the overlay from being opened, or the overlay would keep a stopped writer off. */
function* writtenBase(
  ports: AddedDiskPorts,
  overlay: string,
  chain: readonly string[],
): Task<AddedDiskObstacle | undefined> {
  for (const base of chain) {
    const paths = yield* aliasesOf(ports, undefined, base);
    if ("unreadable" in paths) return { why: silentStorage(paths.unreadable), isUnknown: true };
    const writer = ports.records.guests.find((guest) => {
      const { extension, disks = [] } = meantRecord(ports, guest) ?? {};
      const hasBase = disks.some(({ source }) => paths.includes(source.place));
      return hasBase && (extension?.off === undefined || ports.wantedState(guest) === "running");
    });
    if (writer !== undefined)
      return {
        why: `its disk ${overlay} is an overlay on ${base}, to which ${writer} writes when it runs`,
        isUnknown: false,
      };
  }
  return undefined;
}

function placesOf(disks: readonly Pick<WrittenDisk, "source">[]): readonly string[] {
  return disks.map(({ source }) => source.place);
}

function withDisks(xml: string, isKept: (place: string) => boolean): string {
  const parse = parseXml(xml);
  return parse.ok ? writeXml(mapDisks(parse.root, (disk) => (isKept(readDisk(disk)?.place ?? "") ? disk : []))) : xml;
}
