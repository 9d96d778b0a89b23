/** Applies the checks of a start to the disks that a running guest gets, since no start precedes their first write. */
import type { GuestId } from "@berth/claims";
import { mapDisks, parseXml, readDisk, writeXml } from "@berth/domain-xml";
import { meantRecord } from "../identity/promise-meaning.ts";
import type { RecordStore } from "../record-store.ts";
import type { StateRecord } from "../state-record.ts";
import type { Task } from "../task.ts";
import { disksOf } from "../written-disks.ts";
import { baseOfAnother, type DependentPorts } from "./base-of-another.ts";
import { type ChainPorts, overlaysOf, silentStorage } from "./chain-check.ts";
import { type CopyPorts, copyObstacle } from "./copy-check.ts";
import { aliasesOf } from "./new-disks.ts";

type Ports = ChainPorts & CopyPorts & DependentPorts & { readonly records: Pick<RecordStore, "guests"> };

export interface AddedDiskObstacle {
  readonly why: string;
  readonly isUnknown: boolean;
}

/** @param xml a definition, of whose disks only those are checked that the guest does not have yet */
export function* addedDiskObstacle(ports: Ports, guest: GuestId, xml: string): Task<AddedDiskObstacle | undefined> {
  const record = meantRecord(ports, guest);
  const added = withDisks(xml, (place) => record?.disks.some(({ source }) => source.place === place) !== true);
  const inspected = yield* ports.inspectDisks(disksOf(added).map(({ source }) => source));
  const known = { has: (path: string) => ports.records.isDiskOfAnother(path, guest) };
  for (const { path, inode } of inspected) {
    const found = path === undefined || inode === undefined ? [] : yield* overlaysOf(ports, record, path, known);
    if ("unreadable" in found) return { why: silentStorage(found.unreadable), isUnknown: true };
    if (found.length > 0)
      return { why: `its disk ${path} is the base of the overlay ${found.join(" and ")}`, isUnknown: false };
    const written = path === undefined || inode === undefined ? undefined : yield* writtenBase(ports, path);
    if (written !== undefined) return { why: written, isUnknown: false };
  }
  const incomplete = yield* copyObstacle(ports, record, added, inspected);
  if (incomplete !== undefined) return incomplete;
  const why = yield* baseOfAnother(ports, guest, added);
  return why === undefined ? undefined : { why, isUnknown: false };
}

/**
 * Forecasts a start for the disks that a running guest has in its definition, but has not got. A disk that policy has
 * withdrawn does not count, because the start would apply that first.
 * @param defined the disks of the record's definition
 */
export function* withheldDiskObstacle(
  ports: Ports,
  record: StateRecord,
  defined: ReturnType<typeof disksOf>,
): Task<AddedDiskObstacle | undefined> {
  const withheld = defined.filter(({ target }) => record.disks.every((disk) => disk.target !== target));
  if (withheld.length === 0 || record.extension?.off !== undefined) return undefined;
  const planned = ports.promisedDisks(record.guest, record)?.planned ?? [];
  const isWithheld = (place: string) =>
    planned.includes(place) && withheld.some(({ source }) => source.place === place);
  return yield* addedDiskObstacle(ports, record.guest, withDisks(record.xml, isWithheld));
}

/** The writer's lock would keep the overlay from being opened, or the overlay would keep a stopped writer off. */
function* writtenBase(ports: Ports, overlay: string): Task<string | undefined> {
  for (const base of (yield* ports.backingChain(overlay)) ?? []) {
    const paths = yield* aliasesOf(ports, undefined, base);
    const writer = ports.records.guests.find((guest) => {
      const { extension, disks = [] } = meantRecord(ports, guest) ?? {};
      const hasBase = disks.some(({ source }) => paths.includes(source.place));
      return hasBase && (extension?.off === undefined || ports.wantedState(guest) === "running");
    });
    if (writer !== undefined) return `its disk ${overlay} is an overlay on ${base}, to which ${writer} writes`;
  }
  return undefined;
}

function withDisks(xml: string, isKept: (place: string) => boolean): string {
  const parse = parseXml(xml);
  return parse.ok ? writeXml(mapDisks(parse.root, (disk) => (isKept(readDisk(disk)?.place ?? "") ? disk : []))) : xml;
}
