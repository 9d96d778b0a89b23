/**
 * What stands behind a guest's promise on this host: the UUID that it has or would get, its memory, and whether a definition
 * of it can be had. What follows from the promise alone is worked out once for each promise.
 */
import { domainSize, guestDisks, guestUuid, parseXml } from "@berth/domain-xml";
import { type GuestPromise, isActive, isManagedType, type ObservedDomain } from "@berth/model";
import type { StateRecord } from "@berth/p2p/state-record";
import { canBeBuilt } from "@berth/planner";
import { classifyDisk, type DiskHost, mayBeAcquired, mayBeVolume } from "@berth/storage";
import { promisedDefinition } from "./promised-definition.ts";
import type { GuestMeans } from "./promised-guests.ts";

export interface MeansContext {
  readonly hypervisorUp: boolean;
  /** The hypervisors were looked at in this life; before that, what they have is not known and is not held against a guest. */
  readonly looked: boolean;
  readonly domains: ReadonlyMap<string, ObservedDomain>;
  readonly travelled: (guest: string) => Pick<StateRecord, "uuid" | "xml" | "disks"> | undefined;
  readonly identitySeed: string;
  /** The UUID under which a guest in a cloud is managed. */
  readonly managedUuid: (guest: string) => string;
  readonly disks: DiskHost;
}

/** Names of a guest's disks as last worked out, from which definition, and from when on (ms of this process) that is done again. */
interface NamedDisks {
  readonly names: readonly string[];
  readonly travelled: string | undefined;
  readonly againMs: number;
  /** Set if a disk is a pool volume or a device. */
  readonly volumes: Pick<DiskHost, "resolveVolume" | "volumeGroups"> | undefined;
}

const namedDisks = new WeakMap<GuestPromise, NamedDisks>();

/** A disk that is not there yet is looked for again after this long: a host has the files of few guests. */
const missingAgainMs = 30_000;

/** The memory that its promise or the definition there asks for, KiB; undefined where neither says. */
export function promisedMemoryKib(promise: GuestPromise): number | undefined {
  return promisedDefinition(promise).memoryKib;
}

export function startResources(promise: GuestPromise, context: MeansContext): GuestMeans {
  if (isManagedType(promise.type)) {
    return { reachable: true, definable: true, uuid: context.managedUuid(promise.name), memoryKib: 0, disks: [] };
  }
  const known = promisedDefinition(promise);
  const domain = context.domains.get(promise.name);
  const travelled = context.travelled(promise.name);
  const runsHere = domain !== undefined && isActive(domain.state);
  const acquiresDisks =
    known.disks.some((disk) => disk.exclusive && mayBeAcquired(disk)) || recordsAcquiredDisk(travelled);
  return {
    reachable: context.hypervisorUp || !context.looked || runsHere,
    definable:
      known.isStated ||
      canBeBuilt(promise) ||
      !context.looked ||
      domain?.persistent === true ||
      travelled !== undefined,
    uuid: domain?.uuid ?? known.uuid ?? travelled?.uuid ?? guestUuid(promise.name, context.identitySeed),
    disks: diskNames(promise, travelled?.xml, context.disks),
    ...(acquiresDisks && { acquiresDisks }),
    memoryKib: known.memoryKib ?? memoryOf(travelled?.xml) ?? domain?.memoryKib.maximum ?? 0,
  };
}

/** Also covers disks that were attached by hand, and that policy does not name. */
export function recordsAcquiredDisk(record: Pick<StateRecord, "disks"> | undefined): boolean {
  return record?.disks.some(({ source }) => mayBeAcquired(source)) === true;
}

function diskNames(promise: GuestPromise, travelled: string | undefined, host: DiskHost): readonly string[] {
  const before = namedDisks.get(promise);
  const nowMs = performance.now();
  const { resolveVolume, volumeGroups } = host;
  const known = before?.volumes;
  const volumesChanged = known && (known.resolveVolume !== resolveVolume || known.volumeGroups !== volumeGroups);
  if (before !== undefined && before.travelled === travelled && nowMs < before.againMs && !volumesChanged)
    return before.names;
  const { isStated, disks: promised } = promisedDefinition(promise);
  const parse = isStated || travelled === undefined ? undefined : parseXml(travelled);
  const disks = (parse?.ok === true ? guestDisks(parse.root) : promised).filter(({ exclusive }) => exclusive);
  const names = disks.flatMap((disk) => classifyDisk(disk, host).identity ?? []);
  // Not all at one moment.
  const againMs =
    names.length === disks.length ? Number.POSITIVE_INFINITY : nowMs + missingAgainMs * (1 + Math.random());
  const volumes = disks.some(mayBeVolume) ? { resolveVolume, volumeGroups } : undefined;
  namedDisks.set(promise, { names, travelled, againMs, volumes });
  return names;
}

function memoryOf(xml: string | undefined): number | undefined {
  const parse = xml === undefined ? undefined : parseXml(xml);
  return parse?.ok === true ? domainSize(parse.root).memoryKib : undefined;
}
