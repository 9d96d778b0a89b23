/** Cached per promise, because a fleet has thousands of definitions and each is queried several times. */
import {
  childNamed,
  domainSize,
  type ExclusiveResource,
  exclusiveResources,
  type GuestDisk,
  guestDisks,
  networksOf,
  normalUuid,
  parseXml,
  textOf,
  type XmlElement,
  type XmlParse,
} from "@berth/domain-xml";
import type { GuestPromise } from "@berth/model";

/** The fields are empty where the policy does not specify them. */
export interface PromisedDefinition {
  readonly isStated: boolean;
  readonly uuid: string | undefined;
  readonly memoryKib: number | undefined;
  readonly disks: readonly GuestDisk[];
  readonly exclusive?: readonly ExclusiveResource[];
  readonly networks?: readonly string[];
}

const known = new WeakMap<GuestPromise, PromisedDefinition>();
const copies = new WeakSet<PromisedDefinition>();

export function promisedDefinition(promise: GuestPromise, parse?: XmlParse): PromisedDefinition {
  const found = known.get(promise) ?? read(promise, parse);
  known.set(promise, found);
  return found;
}

/** Spares the parsing of a definition that an earlier policy had as well. Returns false if it has changed. */
export function reuseDefinition(promise: GuestPromise, earlier: GuestPromise | undefined): boolean {
  const { spec, memoryKib } = promise.resources;
  if (earlier?.type !== promise.type || earlier.resources.memoryKib !== memoryKib) return false;
  if (earlier.resources.spec?.xml !== spec?.xml) return false;
  const definition = promisedDefinition(earlier);
  // Parsed strings can be slices of the earlier policy's whole text, which a copy does not keep alive.
  const copy = copies.has(definition) ? definition : structuredClone(definition);
  copies.add(copy);
  known.set(promise, copy);
  return true;
}

export function promisedMemoryKib(promise: GuestPromise): number | undefined {
  return promisedDefinition(promise).memoryKib;
}

function read(promise: GuestPromise, provided?: XmlParse): PromisedDefinition {
  const { spec, memoryKib } = promise.resources;
  const parse = spec === undefined || spec.problem !== undefined ? undefined : (provided ?? parseXml(spec.xml));
  if (parse?.ok !== true) return { isStated: false, uuid: undefined, memoryKib, disks: [] };
  const { root } = parse;
  return {
    isStated: true,
    uuid: uuidOf(root),
    memoryKib: memoryKib ?? domainSize(root).memoryKib,
    disks: guestDisks(root),
    exclusive: exclusiveResources(root),
    networks: networksOf(root),
  };
}

function uuidOf(root: XmlElement): string | undefined {
  const uuid = childNamed(root, "uuid");
  return uuid === undefined ? undefined : normalUuid(textOf(uuid));
}
