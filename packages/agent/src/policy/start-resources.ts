/**
 * Determines what a promised guest needs on this host: its existing or future UUID, its memory, and whether a
 * definition is available. Values that depend only on the promise are cached.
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
  /**
   * Whether the hypervisors have been polled in this agent run. Until then their state is unknown and does not make a
   * guest ineligible.
   */
  readonly looked: boolean;
  readonly domains: ReadonlyMap<string, ObservedDomain>;
  readonly travelled: (guest: string) => Pick<StateRecord, "uuid" | "xml" | "disks"> | undefined;
  readonly identitySeed: string;
  /** Returns the UUID under which a cloud guest is managed. */
  readonly managedUuid: (guest: string) => string;
  readonly disks: DiskHost;
}

/**
 * Cached identities of a guest's disks, with the recorded XML that they came from and their expiry
 * (`performance.now()`).
 */
interface NamedDisks {
  readonly names: readonly string[];
  readonly travelled: string | undefined;
  readonly againMs: number;
  /** Set if a disk is a pool volume or a device. */
  readonly volumes: Pick<DiskHost, "resolveVolume" | "volumeGroups"> | undefined;
}

const namedDisks = new WeakMap<GuestPromise, NamedDisks>();

/** Retry interval for a disk that does not exist yet. It is long because a host has the files of only a few guests. */
const missingAgainMs = 30_000;

/** Returns the memory that the promise or its definition specifies, if either does. */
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

/**
 * Whether the state record has a disk that may have to be acquired. Includes manually attached disks that policy does
 * not name.
 */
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
  // Add jitter so that the retries do not coincide.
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
