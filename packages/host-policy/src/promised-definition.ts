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
  uuidOfId,
  type XmlElement,
  type XmlParse,
} from "@berth/domain-xml";
import type { GuestPromise } from "@berth/model";
import { originalOf } from "./unchanged-promises.ts";

/** The fields are empty where the policy does not specify them. */
export interface PromisedDefinition {
  readonly isStated: boolean;
  /** That of the definition, or else of the id. */
  readonly uuid: string | undefined;
  /** The tag `berth_id`, unless the definition states another UUID. */
  readonly id: string | undefined;
  readonly memoryKib: number | undefined;
  readonly disks: readonly GuestDisk[];
  readonly exclusive?: readonly ExclusiveResource[];
  readonly networks?: readonly string[];
}

const known = new WeakMap<GuestPromise, PromisedDefinition>();

export function promisedDefinition(promise: GuestPromise, parse?: XmlParse): PromisedDefinition {
  let found = known.get(promise);
  if (found !== undefined) return found;
  const original = originalOf(promise);
  found = known.get(original) ?? read(original, parse);
  known.set(original, found).set(promise, found);
  return found;
}

export function promisedMemoryKib(promise: GuestPromise): number | undefined {
  return promisedDefinition(promise).memoryKib;
}

function read(promise: GuestPromise, provided?: XmlParse): PromisedDefinition {
  const { spec, memoryKib } = promise.resources;
  const parse = spec === undefined || spec.problem !== undefined ? undefined : (provided ?? parseXml(spec.xml));
  const [stated, tagged] = [parse?.ok ? uuidOf(parse.root) : undefined, promise.id && uuidOfId(promise.id)];
  const identity = { uuid: stated ?? tagged, id: (stated ?? tagged) === tagged ? promise.id : undefined };
  if (parse?.ok !== true) return { isStated: false, ...identity, memoryKib, disks: [] };
  const { root } = parse;
  return {
    isStated: true,
    ...identity,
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
