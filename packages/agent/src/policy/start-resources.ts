import { domainSize, guestUuid, parseXml } from "@berth/domain-xml";
import { type GuestPromise, isActive, isManagedType, type ObservedDomain } from "@berth/model";
import { canBeBuilt, keptDisks } from "@berth/planner";
import { hasRecordedDisks } from "@berth/records/former-disks";
import type { StateRecord } from "@berth/records/state-record";
import { classifyDisk, type DiskHost, mayBeAcquired, mayBeVolume } from "@berth/storage";
import { promisedDefinition } from "./promised-definition.ts";
import type { StartResources } from "./promised-guests.ts";

export interface StartResourcesContext {
  readonly hypervisorUp: boolean;
  /** False until this run's first hypervisor poll. The unknown state does not make a guest ineligible. */
  readonly isPolled: boolean;
  readonly domains: ReadonlyMap<string, ObservedDomain>;
  readonly recordOf: (guest: string) => Pick<StateRecord, "uuid" | "xml" | "disks" | "policy"> | undefined;
  readonly identitySeed: string;
  readonly managedUuid: (guest: string) => string;
  readonly disks: DiskHost;
}

/** `recorded` is the XML that the disk names came from. `expiresMs` is on the `performance.now()` clock. */
interface CachedDiskNames {
  readonly names: readonly string[];
  readonly recorded: string | undefined;
  readonly expiresMs: number;
  /** Set if a disk is a pool volume or a device. */
  readonly volumes: Pick<DiskHost, "resolveVolume" | "volumeGroups"> | undefined;
}

const namedDisks = new WeakMap<GuestPromise, CachedDiskNames>();

/** Retry interval for a disk that does not exist yet. It is long because a host has the files of only a few guests. */
const missingRetryMs = 30_000;

export function startResources(promise: GuestPromise, context: StartResourcesContext): StartResources {
  if (isManagedType(promise.type)) {
    return { reachable: true, definable: true, uuid: context.managedUuid(promise.name), memoryKib: 0, disks: [] };
  }
  const known = promisedDefinition(promise);
  const domain = context.domains.get(promise.name);
  const recorded = context.recordOf(promise.name);
  const runsHere = domain !== undefined && isActive(domain.state);
  const acquiresDisks =
    known.disks.some((disk) => disk.exclusive && mayBeAcquired(disk)) || recordsAcquiredDisk(recorded);
  return {
    reachable: context.hypervisorUp || !context.isPolled || runsHere,
    definable:
      known.isStated ||
      canBeBuilt(promise) ||
      !context.isPolled ||
      domain?.persistent === true ||
      recorded !== undefined,
    // An inactive domain may be left over from an earlier guest of that name.
    uuid:
      (runsHere ? domain.uuid : undefined) ??
      known.uuid ??
      recorded?.uuid ??
      domain?.uuid ??
      guestUuid(promise.name, context.identitySeed),
    disks: diskNames(promise, recorded, context.disks),
    ...(acquiresDisks && { acquiresDisks }),
    ...(hasRecordedDisks(recorded, known.uuid) && { hasRecordedDisks: true }),
    recordedXml: recorded?.xml,
    memoryKib: known.memoryKib ?? memoryOf(recorded?.xml) ?? domain?.memoryKib.maximum ?? 0,
  };
}

/** Includes manually attached disks that policy does not name. */
export function recordsAcquiredDisk(record: Pick<StateRecord, "disks"> | undefined): boolean {
  return record?.disks.some(({ source }) => mayBeAcquired(source)) === true;
}

function diskNames(
  promise: GuestPromise,
  record: Pick<StateRecord, "xml" | "policy"> | undefined,
  host: DiskHost,
): readonly string[] {
  const recorded = record?.xml;
  const before = namedDisks.get(promise);
  const nowMs = performance.now();
  const { resolveVolume, volumeGroups } = host;
  const known = before?.volumes;
  const volumesChanged = known && (known.resolveVolume !== resolveVolume || known.volumeGroups !== volumeGroups);
  if (before !== undefined && before.recorded === recorded && nowMs < before.expiresMs && !volumesChanged)
    return before.names;
  const { isStated, disks: promised } = promisedDefinition(promise);
  const parse = isStated || recorded === undefined ? undefined : parseXml(recorded);
  // The record of a stopped guest still has a detached disk, which another guest may have claimed.
  const defined = parse?.ok === true ? keptDisks(promise, record?.policy?.stated, parse.root) : promised;
  const disks = defined.filter(({ exclusive }) => exclusive);
  const names = disks.flatMap((disk) => classifyDisk(disk, host).identity ?? []);
  // Add jitter so that the retries do not coincide.
  const expiresMs =
    names.length === disks.length ? Number.POSITIVE_INFINITY : nowMs + missingRetryMs * (1 + Math.random());
  const volumes = disks.some(mayBeVolume) ? { resolveVolume, volumeGroups } : undefined;
  namedDisks.set(promise, { names, recorded, expiresMs, volumes });
  return names;
}

function memoryOf(xml: string | undefined): number | undefined {
  const parse = xml === undefined ? undefined : parseXml(xml);
  return parse?.ok === true ? domainSize(parse.root).memoryKib : undefined;
}
