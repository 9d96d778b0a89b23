/**
 * Reports early a UUID or disk that is promised to two guests. libvirt rejects a duplicate UUID, two writers corrupt a
 * disk, and a fleet starts only one of the guests. Anything else that two guests cannot share is a warning.
 */
import {
  childNamed,
  exclusiveResources,
  type GuestDisk,
  guestDisks,
  parseXmlWithOffsets,
  positionInSpec,
  uuidOfId,
  type XmlElement,
} from "@berth/domain-xml";
import {
  type Diagnostic,
  type EnvironmentPromise,
  formatPosition,
  type GuestPromise,
  type SourcePosition,
} from "@berth/model";
import { addressBits, diskFileTag, idTag, tagValues } from "@berth/policy";
import { classifyDisk } from "@berth/storage";
import { creationTagName } from "./creation-tag.ts";
import { type CheckContext, effectiveDefinition } from "./effective-definition.ts";
import { firstLink } from "./guest-links.ts";
import { promisedDefinition } from "./promised-definition.ts";

export const identityFindingCodes: ReadonlySet<string> = new Set([
  "GUEST_UUID_TWICE",
  "GUEST_DISK_TWICE",
  "GUEST_RESOURCE_TWICE",
]);

interface Use {
  readonly promise: GuestPromise;
  readonly what: string;
  readonly key: string;
  readonly isLocal: boolean;
  /** Whether guests of one host class conflict, even if this host is not in that class. */
  readonly isByClass?: boolean;
  readonly find: (domain: XmlElement) => { readonly offset: number } | undefined;
}

/** Ignores guests promised `delete` and the disks of guests promised `down`. @param sources policy text by file */
export function identityFindings(
  promises: readonly EnvironmentPromise[],
  host: CheckContext,
  sources: ReadonlyMap<string, string> = new Map(),
): readonly Diagnostic[] {
  const guests = promises.filter((one): one is GuestPromise => one.kind === "guest" && one.state !== "delete");
  const uuids = guests.flatMap((promise) => uuidUse(promise) ?? []);
  const disks = guests.flatMap((promise) => (promise.state === "down" ? [] : diskUses(promise, host)));
  const others = guests.flatMap((promise) =>
    promise.state === "down" ? [] : [...resourceUses(promise), ...addressUses(promise)],
  );
  return [
    ...repeatedIds(guests),
    ...repeatedDiskFiles(guests),
    ...duplicates(uuids, "GUEST_UUID_TWICE", sources),
    ...duplicates(disks, "GUEST_DISK_TWICE", sources),
    ...duplicates(others, "GUEST_RESOURCE_TWICE", sources).map(
      (finding): Diagnostic => ({ ...finding, severity: "warning" }),
    ),
  ];
}

function repeatedIds(guests: readonly GuestPromise[]): readonly Diagnostic[] {
  const creationOf = ({ meta }: GuestPromise) => tagValues(meta, creationTagName)[0];
  const tagged = guests.filter(({ id }) => id !== undefined);
  return [...Map.groupBy(tagged, ({ id = "" }) => uuidOfId(id)).values()].flatMap((same) => {
    const first = same.find((each) => promisedDefinition(each).id !== undefined) ?? (same[0] as GuestPromise);
    return same.flatMap((promise): Diagnostic[] => {
      if (promise.name === first.name) return [];
      // After a return to release 0.5.0, its `berth clone` copies the tag to a guest with a UUID of its own.
      const isClone = promisedDefinition(promise).id === undefined && creationOf(promise) !== creationOf(first);
      const message = `${promise.name} and ${first.name} are promised with the same tag ${idTag}; remove it from the copy, which then is a new guest`;
      const related = [{ position: first.position, message: `${first.name} has it here` }];
      const severity = isClone && creationOf(promise) !== undefined ? "warning" : "error";
      return [{ severity, code: "GUEST_UUID_TWICE", message, position: promise.position, related }];
    });
  });
}

/** `berth rename` writes the tag, and a copy of that promise would write to the original's disk while it is off. */
function repeatedDiskFiles(guests: readonly GuestPromise[]): readonly Diagnostic[] {
  const byFile = Map.groupBy(guests, ({ meta }) => tagValues(meta, diskFileTag)[0]);
  return [...byFile].flatMap(([file, same]) => {
    const first = same.find(({ id }) => id !== undefined) ?? (same[0] as GuestPromise);
    return same.flatMap(({ name, position }): Diagnostic[] => {
      if (file === undefined || name === first.name) return [];
      const message = `${name} and ${first.name} are promised with the same tag ${diskFileTag}; remove it from the copy, which then gets its own disk`;
      const related = [{ position: first.position, message: `${first.name} has it here` }];
      return [{ severity: "error", code: "GUEST_DISK_TWICE", message, position, related }];
    });
  });
}

function duplicates(uses: readonly Use[], code: string, sources: ReadonlyMap<string, string>): readonly Diagnostic[] {
  const first = new Map<string, Use>();
  return uses.flatMap((use) => {
    const earlier = first.get(use.key);
    if (earlier === undefined) first.set(use.key, use);
    if (earlier === undefined || earlier.promise.name === use.promise.name || !mayConflict(earlier, use)) return [];
    if (code === "GUEST_UUID_TWICE" && [use, earlier].every(({ promise }) => promisedDefinition(promise).id)) return [];
    const [here, there] = positionsOf(use, earlier, sources);
    const related = [{ position: there, message: `${earlier.promise.name} uses it here` }];
    const message = `${use.promise.name} and ${earlier.promise.name} are promised with the same ${use.what}; change one of them`;
    // An error would refuse a policy that release 0.3.0 accepts, since that checks only env_spec.
    const areStated = [use, earlier].every(
      ({ promise }) =>
        promise.resources.spec !== undefined || (code === "GUEST_UUID_TWICE" && promise.id !== undefined),
    );
    return [{ severity: areStated ? "error" : "warning", code, message, position: here, related }];
  });
}

/** If the promises share one body, their own positions are returned instead. */
function positionsOf(
  one: Use,
  other: Use,
  sources: ReadonlyMap<string, string>,
): readonly [SourcePosition, SourcePosition] {
  const positions = [positionOf(one, sources), positionOf(other, sources)] as const;
  const isSamePosition = formatPosition(positions[0]) === formatPosition(positions[1]);
  return isSamePosition ? [one.promise.position, other.promise.position] : positions;
}

function mayConflict(one: Use, other: Use): boolean {
  if (one.isByClass && one.promise.hostClass === other.promise.hostClass) return true;
  return !one.isLocal || (one.promise.hostHolds && other.promise.hostHolds);
}

/** The XML is parsed with positions only here, after a conflict has been found. */
function positionOf({ promise, find }: Use, sources: ReadonlyMap<string, string>): SourcePosition {
  const { spec } = promise.resources;
  const placed = spec === undefined ? undefined : parseXmlWithOffsets(spec.xml);
  const found = placed?.ok === true ? find(placed.root) : undefined;
  if (spec === undefined || found === undefined) return promise.position;
  return positionInSpec(spec, found.offset, (file) => sources.get(file));
}

function uuidUse(promise: GuestPromise): Use | undefined {
  const { uuid } = promisedDefinition(promise);
  const find = (domain: XmlElement) => childNamed(domain, "uuid");
  return uuid === undefined ? undefined : { promise, what: `UUID, ${uuid}`, key: uuid, isLocal: false, find };
}

function resourceUses(promise: GuestPromise): readonly Use[] {
  return (effectiveDefinition(promise, {}).exclusive ?? []).map(({ what, isLocal }, index) => {
    return { promise, what, key: what, isLocal, isByClass: true, find: (domain) => exclusiveResources(domain)[index] };
  });
}

/** Guests on different bridges, networks or VLANs may have the same address. */
function addressUses(promise: GuestPromise): readonly Use[] {
  return (promise.login?.ip?.addresses ?? []).map((stated) => {
    const [address = ""] = stated.split("/");
    const key = JSON.stringify([addressBits(address) ?? address, firstLink(promise)]);
    return { promise, what: `IP address, ${address}`, key, isLocal: false, find: () => undefined };
  });
}

/** Records are left out, because that of a stopped guest still has a disk that policy has given to another. */
function diskUses(promise: GuestPromise, host: CheckContext): readonly Use[] {
  return effectiveDefinition(promise, { volumeDir: host.volumeDir }).disks.flatMap((disk, index) => {
    const find = (domain: XmlElement) => guestDisks(domain)[index];
    return disk.exclusive ? [{ promise, ...diskUse(disk, host), find }] : [];
  });
}

/** A disk without an identity here, such as a file that does not exist yet, is compared by its declared source. */
function diskUse(disk: GuestDisk, host: CheckContext): Pick<Use, "what" | "key" | "isLocal"> {
  const { identity, backend } = host.index?.classify(disk, host) ?? classifyDisk(disk, host);
  const written = [disk.type, disk.protocol, disk.servers[0], disk.place].join(" ");
  const what = `writable disk, ${disk.place}`;
  return { what, key: identity ?? written, isLocal: !backend.shared };
}
