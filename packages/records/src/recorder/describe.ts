/** Builds the content of a state record from a guest's definitions and from what this host finds on its storage. */
import type { GuestId } from "@berth/claims";
import {
  firmwareLocations,
  onOverlays,
  parseXml,
  type WrittenDisk,
  writeXml,
  writtenDisks,
  type XmlElement,
} from "@berth/domain-xml";
import { type DiskFingerprint, type FoundDisk, isSameDisk } from "../disks.ts";
import { withDigest } from "../firmware-digest.ts";
import type { DiskPorts } from "../ports.ts";
import type { RecordStore } from "../record-store.ts";
import { Refusal } from "../refusal.ts";
import { isSameValue } from "../same-value.ts";
import type { RecordedDisk, RecordedFirmware, StateRecord } from "../state-record.ts";
import type { Task } from "../task.ts";
import { disksOf } from "../written-disks.ts";

export interface DescribePorts extends Pick<DiskPorts, "inspectDisks" | "readFirmware"> {
  readonly records: Pick<RecordStore, "get">;
  /** False for embedded and test guests, which write no data. */
  hasMemory(guest: GuestId): boolean;
  /** The policy text that was last applied to a domain, and the definition that it produced. */
  appliedPolicy(uuid: string): { readonly stated: string; readonly applied: string } | undefined;
  /** A cryptographic hash. */
  digest(text: string): string;
  ownAddresses(): readonly string[];
}

export interface Definitions {
  readonly inactive: string;
  /** The definition whose disks are inspected. Undefined if the guest is off and its disks are already recorded. */
  readonly active: string | undefined;
  /** Whether the guest may have run since its last record, and thus written to disks that the record does not name. */
  readonly hasRunSince?: boolean;
}

export type Content = Omit<StateRecord, "epoch" | "serial" | "host">;

export interface Description {
  readonly content: Content;
  /** The firmware state that a running guest may change. */
  readonly changing: readonly RecordedFirmware[];
  /** Whether the storage of a disk did not respond, or a disk has never been found. */
  readonly isIncomplete: boolean;
}

interface Inspection {
  readonly disks: readonly RecordedDisk[];
  readonly inspected: readonly FoundDisk[];
  readonly isIncomplete: boolean;
}

/** @param isSameRun whether the guest has been running since its last record, perhaps across a live migration */
export function* describe(
  ports: DescribePorts,
  guest: GuestId,
  { inactive, active, hasRunSince }: Definitions,
  isSameRun = false,
): Task<Description> {
  const [defined, live] = [rootOf(inactive), active === undefined ? undefined : rootOf(active)];
  const uuid = /<uuid>\s*([^<\s]+)/.exec(inactive)?.[1] ?? "";
  // A snapshot may be missing from the inactive definition, temporarily or permanently.
  const merged = live === undefined ? defined : onOverlays(defined, live);
  const sourcesOf = (root: XmlElement) => writtenDisks(root).map(({ source }) => source.place);
  const xml = isSameValue(sourcesOf(merged), sourcesOf(defined)) ? inactive : writeXml(merged);
  const applied = ports.appliedPolicy(uuid);
  const inForce = applied && { stated: applied.stated, ...(applied.applied !== xml && { applied: applied.applied }) };
  const base = { guest, uuid, xml, ...(inForce && { policy: inForce }) };
  if (!ports.hasMemory(guest))
    return { content: { ...base, disks: [], firmware: [] }, changing: [], isIncomplete: false };
  const held = ports.records.get(guest);
  const { disks, isIncomplete } =
    live === undefined
      ? {
          disks: held && hasRunSince ? yield* withLateDisks(ports, defined, held) : (held?.disks ?? []),
          isIncomplete: false,
        }
      : yield* inspect(ports, writtenDisks(live), held?.applied ? held.disks : [], (isSameRun && held?.disks) || []);
  const before = held?.firmware ?? [];
  const firmwareAt = live === undefined ? before.map(locationOf) : firmwareLocations(live);
  const read = firmwareAt.length === 0 ? [] : yield* ports.readFirmware(firmwareAt);
  // libvirt removes the source's copy after a migration, before the destination has recorded its own.
  const gone = before.filter(
    ({ path }) => firmwareAt.some((at) => at.path === path) && !read.some((at) => at.path === path),
  );
  const addresses = disks.some(({ source }) => source.type === "network") && {
    addresses: ports.ownAddresses().slice(0, 64),
  };
  const content = {
    ...base,
    disks,
    firmware: [...read.map((each) => withDigest(each, ports.digest)), ...gone],
    ...addresses,
  };
  return { content, changing: live === undefined ? [] : read, isIncomplete };
}

/**
 * A disk that cannot be inspected keeps its previous fingerprint. So does a shared disk that the guest has `open` while
 * its share is unmounted or hidden: the file that has appeared at its path is not the one that the guest writes.
 */
function* inspect(
  ports: DescribePorts,
  written: readonly WrittenDisk[],
  before: readonly RecordedDisk[],
  open: readonly RecordedDisk[],
): Task<Inspection> {
  const inspected = yield* ports.inspectDisks(written.map(({ source }) => source));
  const disks = written.map((disk, index) => {
    const { status, ...found } = inspected[index] as FoundDisk;
    const earlier = before.find(({ source }) => source.place === disk.source.place);
    // If a running guest's disk is missing, it was unlinked or is outside the agent's sandbox.
    const unseen: DiskFingerprint = earlier ?? { shared: found.shared, ids: [] };
    const seen = status.is === "present" || status.is === "denied" ? found : unseen;
    const onShare = open.find(({ source, shared }) => shared && source.place === disk.source.place);
    const { shared, ids, inode } = onShare !== undefined && !seen.shared && !isSameDisk(onShare, seen) ? onShare : seen;
    return { ...disk, shared, ids, ...(inode !== undefined && { inode }) };
  });
  const lacksIds = (index: number) => inspected[index]?.status.is === "missing" && disks[index]?.ids.length === 0;
  const isIncomplete = inspected.some(({ status }, index) => status.is === "unknown" || lacksIds(index));
  return { disks, inspected, isIncomplete };
}

/**
 * Adds the disks that a snapshot or block copy put into the definition after the guest's last record. The recorded disks
 * are kept, because the change may also have been an edit for the next start, whose disk need not exist yet. A disk
 * that cannot be inspected is added without a fingerprint, so that no other host starts from a local file of that name.
 */
function* withLateDisks(ports: DescribePorts, defined: XmlElement, held: StateRecord): Task<readonly RecordedDisk[]> {
  const known = new Set([...held.disks, ...disksOf(held.xml)].flatMap((disk) => [disk.source.place, ...disk.backing]));
  const late = writtenDisks(defined).filter(({ source }) => !known.has(source.place));
  if (late.length === 0) return held.disks;
  const { disks, inspected } = yield* inspect(ports, late, [], []);
  return [
    ...held.disks,
    ...disks.filter(({ ids }, index) => ids.length > 0 || inspected[index]?.status.is === "unknown"),
  ];
}

function locationOf({ kind, path, isDirectory }: RecordedFirmware) {
  return { kind, path, isDirectory };
}

function rootOf(xml: string): XmlElement {
  const parse = parseXml(xml);
  if (!parse.ok) throw new Refusal("its definition cannot be parsed");
  return parse.root;
}
