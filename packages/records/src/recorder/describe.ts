/** Builds the content of a state record from a guest's definitions and from what this host finds on its storage. */

import type { GuestId } from "@berth/claims";
import {
  disksByTarget,
  firmwareLocations,
  imageFormat,
  onOverlays,
  parseXml,
  uncheckedElements,
  type WrittenDisk,
  writeXml,
  writtenDisks,
  type XmlElement,
} from "@berth/domain-xml";
import { followRestore } from "../backups/last-restore.ts";
import { diskVersions } from "../disk-versions.ts";
import { type DiskFingerprint, type FoundDisk, fingerprintOf, isFound, isSameDisk } from "../disks.ts";
import { withDigest } from "../firmware-digest.ts";
import { continuesRecord } from "../identity/guest-id.ts";
import type { MeaningPorts } from "../identity/promise-meaning.ts";
import type { DiskPorts } from "../ports.ts";
import { extended, rememberedMax } from "../record-extension.ts";
import { Refusal } from "../refusal.ts";
import { isSameValue } from "../same-value.ts";
import { describeShares } from "../shares.ts";
import type { RecordedDisk, RecordedFirmware, StateRecord, StoredRecord } from "../state-record.ts";
import type { Task } from "../task.ts";
import { disksOf, uuidIn } from "../written-disks.ts";
import { describeImages, type ImageOccasion, isOnSameMount, type RunningJobs } from "./describe-images.ts";
import { keptSizes, runningSizes, type SizePorts } from "./describe-sizes.ts";
import { unopenedImages } from "./unopened-images.ts";

export interface DescribePorts
  extends SizePorts,
    MeaningPorts,
    Pick<DiskPorts, "inspectDisks" | "readFirmware" | "backingChain" | "imageDigest"> {
  readonly records: MeaningPorts["records"];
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
  readonly jobs?: RunningJobs | undefined;
}

export interface Circumstances {
  /** Whether the guest has been running since its last record, perhaps across a live migration. */
  readonly isSameRun?: boolean;
  /** @default "same run" */
  readonly images?: ImageOccasion;
  /** Firmware state that the guest's backup lacks must not return from the earlier record. */
  readonly isRestored?: boolean;
}

export type Content = Omit<StateRecord, "epoch" | "serial" | "host">;

export interface Description {
  readonly content: Content;
  /** The firmware state that may change. */
  readonly changing: readonly RecordedFirmware[];
  /** Whether the storage of a disk did not respond, a disk has never been found, or a digest is still missing. */
  readonly isIncomplete: boolean;
}

interface Inspection {
  readonly disks: readonly RecordedDisk[];
  readonly found: ReadonlyMap<string, FoundDisk>;
  readonly isIncomplete: boolean;
}

/** Returns the fingerprint to record for the disk at `place`. */
type Identify = (place: string, found: FoundDisk) => DiskFingerprint;

export function* describe(
  ports: DescribePorts,
  guest: GuestId,
  { inactive, active, hasRunSince, jobs }: Definitions,
  { isSameRun = false, images: occasion = "same run", isRestored = false }: Circumstances = {},
): Task<Description> {
  const [defined, live] = [rootOf(inactive), active === undefined ? undefined : rootOf(active)];
  const uuid = uuidIn(inactive);
  // A snapshot may be missing from the inactive definition, temporarily or permanently.
  const merged = live === undefined ? defined : onOverlays(defined, live);
  const sourcesOf = (root: XmlElement) => writtenDisks(root).map(({ source }) => source.place);
  const xml = isSameValue(sourcesOf(merged), sourcesOf(defined)) ? inactive : writeXml(merged);
  const last = ports.records.get(guest);
  // A deleted guest's record says which of the images that remain are outdated.
  const isFollowed = last?.uuid === uuid && last.extension?.off === "deleted";
  const held = last && (isFollowed || continuesRecord(ports, last, uuid)) ? last : undefined;
  const isRunning = live !== undefined && occasion !== "at home";
  // Convergence forgets the applied policy of a guest that it deletes, but a rollback needs it.
  const recorded = isRunning || !held?.applied ? undefined : held.policy && { applied: held.xml, ...held.policy };
  const applied = ports.appliedPolicy(uuid) ?? recorded;
  const inForce = applied && { stated: applied.stated, ...(applied.applied !== xml && { applied: applied.applied }) };
  const formerUuids = [...(last?.extension?.formerUuids ?? []), last?.uuid ?? uuid].filter((each) => each !== uuid);
  const base = extended<Content>(
    { guest, uuid, xml, ...(inForce && { policy: inForce }), disks: [], firmware: [] },
    {
      ...held?.extension,
      ...(isFollowed && { formerNames: undefined, lastRestore: undefined }),
      keptMs: undefined,
      isReturning: undefined,
      formerUuids: formerUuids.slice(-rememberedMax),
    },
  );
  if (!ports.hasMemory(guest)) return { content: base, changing: [], isIncomplete: false };

  const identify = occasion === "at home" ? identifyAtHome(held) : identifyInRun(held, isSameRun);
  const late = live === undefined && held && hasRunSince ? yield* withLateDisks(ports, defined, held) : undefined;
  const inspection = live === undefined ? late : yield* inspect(ports, live, writtenDisks(live), held, identify);
  const disks = inspection?.disks ?? held?.disks ?? [];
  const images = inspection && (yield* describeImages(ports, { ...inspection, held, occasion, jobs }));
  const isNewRun = occasion === "new run";
  const sizes =
    images !== undefined && live?.attributes.has("id") === true
      ? yield* runningSizes(ports, { guest, definition: live, found: images.identified, held, isNewRun })
      : keptSizes(disks, held);
  const unopened = isRunning ? undefined : unopenedImages(disks, held);
  const versions = () =>
    diskVersions(isFollowed ? undefined : held, {
      xml,
      disks,
      isOpened: (place) => unopened?.includes(place) !== true,
      promised: () => held && ports.promisedDisks(guest, held),
    });
  const shares = isRunning ? yield* describeShares(ports, live, held, isSameRun) : held?.extension?.shares;
  const lacksShare = isRunning && shares?.some(({ ids }) => ids.length === 0) === true;

  const before = isRestored ? [] : (held?.firmware ?? []);
  const firmwareAt = live === undefined ? before.map(locationOf) : firmwareLocations(live);
  const found = firmwareAt.length === 0 ? [] : yield* ports.readFirmware(firmwareAt);
  const isHiding = ({ path, shared }: RecordedFirmware) =>
    !shared && before.some((at) => at.path === path && at.shared);
  const read = occasion === "at home" ? found.filter((each) => !isHiding(each)) : found;
  // Keep missing firmware state: after a migration, libvirt removes it before the destination has recorded its own.
  const gone = before.filter(
    ({ path }) => firmwareAt.some((at) => at.path === path) && !read.some((at) => at.path === path),
  );
  const addresses = disks.some(({ source }) => source.type === "network") && {
    addresses: ports.ownAddresses().slice(0, 64),
  };
  const firmware = [...read.map((each) => withDigest(each, ports.digest)), ...gone];
  return {
    content: extended(
      { ...base, disks, firmware, ...addresses },
      {
        ...images?.change,
        ...(images && { diskVersions: versions() }),
        sizes,
        shares,
        unopened,
        lastRestore: followRestore(base.extension?.lastRestore, disks, isRunning),
        ...(isRunning && { detached: undefined }),
        unchecked: uncheckedElements(defined),
      },
    ),
    changing: live === undefined ? [] : read,
    isIncomplete: inspection?.isIncomplete === true || images?.isIncomplete === true || lacksShare,
  };
}

/**
 * A disk that cannot be inspected keeps its previous fingerprint. So does a shared disk that the guest has open while
 * its share is unmounted or hidden, or its link is pointed elsewhere: the file that has appeared at its path is not the
 * one that the guest writes.
 */
function identifyInRun(held: StoredRecord | undefined, isSameRun: boolean): Identify {
  return (place, found) => {
    const earlier = diskAt(held, place);
    // If a running guest's disk is missing, it was unlinked or is outside the agent's sandbox.
    const seen: DiskFingerprint = isFound(found)
      ? found
      : (held?.applied && earlier) || { shared: found.shared, ids: [] };
    if (!isSameRun || !earlier?.shared) return seen;
    const isOther = seen.shared ? seen.inode !== (earlier.inode ?? seen.inode) : !isSameDisk(earlier, seen);
    return isOther ? earlier : seen;
  };
}

/** Identifies a stopped guest's disks. A file with which an operator has replaced a disk becomes that disk. */
function identifyAtHome(held: StoredRecord | undefined): Identify {
  return (place, found) => {
    const earlier = diskAt(held, place) ?? held?.extension?.bases?.find(({ path }) => path === place);
    if (!isFound(found)) return earlier ?? { shared: found.shared, ids: [] };
    if (earlier === undefined) return found;
    const isRestored = earlier.ids.length === 0 || isOnSameMount(held, place, found);
    return isRestored && earlier.shared === found.shared ? found : earlier;
  };
}

function* inspect(
  ports: DescribePorts,
  definition: XmlElement,
  written: readonly WrittenDisk[],
  held: StateRecord | undefined,
  identify: Identify,
): Task<Inspection> {
  const inspected = yield* ports.inspectDisks(written.map(({ source }) => source));
  const [disks, found]: [RecordedDisk[], Map<string, FoundDisk>] = [[], new Map()];
  let isIncomplete = false;
  for (const [index, disk] of written.entries()) {
    const [{ place }, here] = [disk.source, inspected[index] as FoundDisk];
    const fingerprint = fingerprintOf(identify(place, here));
    let { backing } = disk;
    if (mayOmitChain(definition, disk)) {
      const path = here.stamp !== undefined && isSameDisk(fingerprint, here) ? here.path : undefined;
      const chain =
        (path === undefined ? undefined : yield* ports.backingChain(path)) ?? diskAt(held, place)?.backing ?? [];
      if (backing.every((stated, depth) => stated === chain[depth])) backing = chain;
    }
    disks.push({ ...disk, backing, ...fingerprint });
    found.set(place, here);
    isIncomplete ||= here.status.is === "unknown" || (here.status.is === "missing" && fingerprint.ids.length === 0);
  }
  return { disks, found, isIncomplete };
}

/** Whether the definition may omit backing images of the disk. libvirt lists all of them only while the guest runs. */
function mayOmitChain(definition: XmlElement, { target }: WrittenDisk): boolean {
  if (definition.attributes.has("id")) return false;
  return imageFormat(disksByTarget(definition).get(target) ?? definition) === "qcow2";
}

/**
 * Adds the disks that a snapshot or block copy put into the definition after the guest's last record. The recorded
 * disks are kept, because the change may have been an edit for the next start, whose disk need not exist yet. A disk
 * that cannot be inspected is added without a fingerprint, so that no other host starts from a local file of that name.
 */
function* withLateDisks(ports: DescribePorts, defined: XmlElement, held: StateRecord): Task<Inspection | undefined> {
  const known = new Set([...held.disks, ...disksOf(held.xml)].flatMap((disk) => [disk.source.place, ...disk.backing]));
  const late = writtenDisks(defined).filter(({ source }) => !known.has(source.place));
  if (late.length === 0) return undefined;
  const { disks, found } = yield* inspect(ports, defined, late, undefined, identifyInRun(undefined, false));
  const existing = disks.filter(
    ({ ids, source }) => ids.length > 0 || found.get(source.place)?.status.is === "unknown",
  );
  return { disks: [...held.disks, ...existing], found, isIncomplete: false };
}

function diskAt(record: StateRecord | undefined, place: string): RecordedDisk | undefined {
  return record?.disks.find(({ source }) => source.place === place);
}

function locationOf({ kind, path, isDirectory }: RecordedFirmware) {
  return { kind, path, isDirectory };
}

function rootOf(xml: string): XmlElement {
  const parse = parseXml(xml);
  if (!parse.ok) throw new Refusal("its definition cannot be parsed");
  return parse.root;
}
