/**
 * A fleet is rebuilt when its quorum is reset without any register. An empty register then no longer shows that a guest
 * is new, or which of its records is the last. This is what the members know instead, merged from their backups and
 * surviving disks. It is stored and sent, so its field names are fixed.
 */
import { epochFloor, type FleetAge, type GuestId, type HostId, numberAfterReset, resetPeriodMs } from "@berth/claims";

export interface Rebuild {
  /** Above every epoch of the lost fleet. Later claims exceed it, so no earlier record can outrank their records. */
  readonly epoch: number;
  /** The members that have added what they know. */
  readonly reported: readonly HostId[];
  /** Whether all members have. Nothing is added afterward. */
  readonly isComplete: boolean;
  /** Whether any member knew which guests were stopped. */
  readonly hasStops: boolean;
  readonly guests: readonly EarlierGuest[];
}

/** A guest that may have run in the lost fleet. */
export interface EarlierGuest {
  readonly guest: GuestId;
  /** Its highest known record. */
  readonly record?: DatedVersion;
  /** A lower record was written later, as happens when a name is reused and its epochs begin again. */
  readonly isDisputed?: true;
  /** The hosts that still define it, but have lost their record. Their state may be newer than any backup. */
  readonly definedOn?: readonly HostId[];
  readonly stop?: SavedStop;
  /** It has run since the rebuild, so that a saved stop no longer applies. */
  readonly hasRun?: true;
}

export interface DatedVersion {
  readonly epoch: number;
  readonly serial: number;
  readonly writtenMs: number;
}

export interface SavedStop {
  readonly serial: number;
  readonly by: string;
  /** The wall-clock time of its end. It is 0 for a lifted stop, and absent for an indefinite one. */
  readonly untilMs?: number;
}

/** Upper bound on the claims of one guest between its backup and the loss of the fleet. */
const unseenEpochs = 100_000;

/** Separates the epochs of two rebuilds whose configurations have the same number. */
const epochsPerSecond = 100;

/**
 * The epoch is at least the floor of the configuration that the reset creates. The time orders two rebuilds from the
 * same backup, and the known epochs cover a clock that is behind.
 */
export function newRebuild(configuration: number, age: FleetAge, knownEpochs: readonly number[]): Rebuild {
  const floor = epochFloor({ number: numberAfterReset(configuration, age) });
  const byClock = floor + epochsPerSecond * Math.floor((age.wallClockMs % resetPeriodMs) / 1_000);
  const epoch = knownEpochs.reduce((max, each) => Math.max(max, each + unseenEpochs), byClock);
  return { epoch, reported: [], isComplete: false, hasStops: false, guests: [] };
}

/** A later rebuild replaces an earlier one. */
export function mergeRebuilds(one: Rebuild, other: Rebuild): Rebuild {
  if (one.epoch !== other.epoch) return one.epoch > other.epoch ? one : other;
  const guests = new Map<GuestId, EarlierGuest>();
  for (const each of [...one.guests, ...other.guests])
    guests.set(each.guest, mergeGuests(guests.get(each.guest) ?? each, each));
  return {
    epoch: one.epoch,
    reported: union(one.reported, other.reported),
    isComplete: one.isComplete || other.isComplete,
    hasStops: one.hasStops || other.hasStops,
    guests: [...guests.values()],
  };
}

export function compareVersions(one: Omit<DatedVersion, "writtenMs">, other: Omit<DatedVersion, "writtenMs">): number {
  return one.epoch - other.epoch || one.serial - other.serial;
}

function mergeGuests(one: EarlierGuest, other: EarlierGuest): EarlierGuest {
  const both = [one, other];
  const [record, lower] = both
    .flatMap((each) => each.record ?? [])
    .sort((a, b) => compareVersions(b, a) || b.writtenMs - a.writtenMs);
  const endOf = ({ untilMs = Number.MAX_SAFE_INTEGER }: SavedStop) => untilMs;
  const [stop] = both.flatMap((each) => each.stop ?? []).sort((a, b) => b.serial - a.serial || endOf(a) - endOf(b));
  const isDisputed = one.isDisputed || other.isDisputed || (lower?.writtenMs ?? 0) > (record?.writtenMs ?? 0);
  const definedOn = union(one.definedOn, other.definedOn);
  return {
    guest: one.guest,
    ...(record && { record }),
    ...(isDisputed && { isDisputed }),
    ...(definedOn.length > 0 && { definedOn }),
    ...(stop && { stop }),
    ...((one.hasRun || other.hasRun) && { hasRun: true }),
  };
}

function union(one: readonly HostId[] = [], other: readonly HostId[] = []): readonly HostId[] {
  return [...new Set([...one, ...other])].sort();
}
