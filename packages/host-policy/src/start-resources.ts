import { domainSize, type GuestDisk, guestUuid, parseXml } from "@berth/domain-xml";
import { type GuestPromise, isActive, isManagedType, type ObservedDomain } from "@berth/model";
import { canBeBuilt, keptDisks } from "@berth/planner";
import { hasRecordedDisks } from "@berth/records/former-disks";
import type { StateRecord } from "@berth/records/state-record";
import { type DiskHost, mayBeAcquired } from "@berth/storage";
import type { DiskIndex } from "./disk-index.ts";
import { promisedDefinition } from "./promised-definition.ts";
import type { StartResources } from "./promised-guests.ts";
import { originalOf } from "./unchanged-promises.ts";

export interface StartResourcesContext {
  readonly hypervisorUp: boolean;
  /** False until this run's first hypervisor poll. The unknown state does not make a guest ineligible. */
  readonly isPolled: boolean;
  readonly domains: ReadonlyMap<string, ObservedDomain>;
  readonly recordOf: (guest: string) => Pick<StateRecord, "uuid" | "xml" | "disks" | "policy"> | undefined;
  /** The UUID of a new guest that cannot derive one from its name. */
  readonly ownUuid?: (guest: string) => string | undefined;
  readonly identitySeed: string;
  readonly managedUuid: (guest: string) => string;
  readonly disks: DiskHost;
  readonly index: DiskIndex;
}

/** The exclusive disks of each promise, and the XML of the record that they were derived with. */
const claimedDisks = new WeakMap<
  GuestPromise,
  { readonly disks: readonly GuestDisk[]; readonly recorded?: string | undefined }
>();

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
      context.ownUuid?.(promise.name) ??
      domain?.uuid ??
      guestUuid(promise.name, context.identitySeed),
    disks: diskNames(promise, recorded, context),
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
  { disks: host, index }: StartResourcesContext,
): readonly string[] {
  const recorded = record?.xml;
  let known = claimedDisks.get(originalOf(promise));
  if (known === undefined || known.recorded !== recorded) {
    const { isStated, disks: promised } = promisedDefinition(promise);
    const parse = isStated || recorded === undefined ? undefined : parseXml(recorded);
    // The record of a stopped guest still has a detached disk, which another guest may have claimed.
    const defined = parse?.ok === true ? keptDisks(promise, record?.policy?.stated, parse.root) : promised;
    const disks = defined.filter(({ exclusive }) => exclusive);
    // A new record follows a start or a change, which may have created or replaced a disk.
    if (known !== undefined) index.forget(disks);
    known = { disks, recorded };
    claimedDisks.set(originalOf(promise), known);
  }
  return known.disks.flatMap((disk) => index.classify(disk, host).identity ?? []);
}

function memoryOf(xml: string | undefined): number | undefined {
  const parse = xml === undefined ? undefined : parseXml(xml);
  return parse?.ok === true ? domainSize(parse.root).memoryKib : undefined;
}
