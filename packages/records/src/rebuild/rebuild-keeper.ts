/**
 * Keeps this host's knowledge of a rebuild, and decides what becomes of a restored backup. Its records and stops are
 * used only in a rebuild that still awaits this host, because a living fleet has newer ones.
 */
import { type GuestId, type HostId, isRecordCurrent, type Mode, type StopOrder } from "@berth/claims";
import { isSameValue } from "../same-value.ts";
import { isComplete, type StateRecord, type StoredRecord } from "../state-record.ts";
import { type EarlierGuest, mergeRebuilds, newRebuild, type Rebuild, type SavedStop } from "./rebuild.ts";

/** What a backup says about guests. It is empty if the backup is from a release up to 0.4.0. */
export interface SavedGuests {
  readonly promised: readonly GuestId[];
  readonly records: readonly { readonly record: StateRecord; readonly writtenMs: number }[];
  /** Absent if they are unknown. */
  readonly stops?: readonly (SavedStop & { readonly guest: GuestId })[] | undefined;
}

export interface RebuildPorts {
  readonly self: HostId;
  readonly records: { get(guest: GuestId): StoredRecord | undefined };
  wallClockMs(): number;
  /** All members except observers. */
  members(): readonly HostId[];
  /** Whether this host has a lease or an active vote. */
  isAdmitted(): boolean;
  promisedGuests(): readonly GuestId[];
  /** This host's domains. Undefined until they are known, and until the newest policy that it has is in force. */
  definedGuests(): readonly GuestId[] | undefined;
  /** Whether any host reports a process of the guest. */
  isActive(guest: GuestId): boolean;
  /** False for embedded, test and managed guests. */
  writesData(guest: GuestId): boolean;
  /** When `berth new` or `berth clone` created the guest, relative to the last rebuild. Undefined if neither did. */
  creationOf(guest: GuestId): "before" | "since" | undefined;
  /** What a backup of this host would contain now. */
  ownGuests(): SavedGuests;
  /** Offers a record to this host's store, and to its peers. */
  offer(record: StoredRecord): void;
  applyStops(orders: readonly StopOrder[]): void;
  discardBackup(): void;
  /** Stores and publishes the rebuild. */
  onChanged(rebuild: Rebuild): void;
}

/** A readmitted host keeps its backup for this many ticks, in which the fleet's records arrive. */
export const backupTicks = 60;

export class RebuildKeeper {
  readonly #ports: RebuildPorts;
  #rebuild: Rebuild | undefined;
  #guests: ReadonlyMap<GuestId, EarlierGuest> = new Map();
  #backup: SavedGuests | undefined;
  /** The rebuild to which this agent run has added its records, and the guests whose records had survived here. */
  #added: { readonly epoch: number; readonly surviving: ReadonlySet<GuestId> } | undefined;
  #admittedTicks = 0;

  constructor(ports: RebuildPorts, stored: Rebuild | undefined, backup: SavedGuests | undefined) {
    this.#ports = ports;
    this.#backup = backup;
    if (stored !== undefined) this.#keep(stored);
  }

  get rebuild(): Rebuild | undefined {
    return this.#rebuild;
  }

  /** Whether this host was restored, and cannot tell yet whether its fleet is alive. */
  get isUndecided(): boolean {
    return this.#backup !== undefined && this.#rebuild === undefined && this.#admittedTicks === 0;
  }

  /** The members that may still bring newer records or stops. */
  get awaited(): readonly HostId[] {
    const rebuild = this.#rebuild;
    return rebuild?.isComplete === false
      ? this.#ports.members().filter((host) => !rebuild.reported.includes(host))
      : [];
  }

  /** Until the rebuild is complete, any guest that was not provably created since may be one of the lost fleet. */
  earlierGuest(guest: GuestId): EarlierGuest | undefined {
    const isPresumed = this.#rebuild?.isComplete === false && this.#ports.creationOf(guest) !== "since";
    return this.#guests.get(guest) ?? (isPresumed ? { guest } : undefined);
  }

  /**
   * The epoch that the guest's claims must exceed. A high epoch keeps most new guests from getting a disk, so it is
   * used only for names that may have an earlier record.
   */
  epochFloor(guest: GuestId, mode: Mode): number | undefined {
    const [rebuild, earlier] = [this.#rebuild, this.earlierGuest(guest)];
    const mayHaveRecord = earlier !== undefined || (rebuild?.isComplete === false && mode === "quorum");
    return mayHaveRecord && (earlier?.record || this.#ports.writesData(guest)) ? rebuild?.epoch : undefined;
  }

  /** The last agent run may have ended before the protocol stored the stops. */
  start(): void {
    if (this.#rebuild?.isComplete === false) this.#applyStops();
  }

  /**
   * Returns the rebuild that a reset of the quorum on this host begins, if any. A surviving host without a vote has
   * followed the fleet's records and stops, so its reset is an ordinary one.
   * @param configuration the number of the configuration that the reset replaces
   */
  beginsAtReset(hasRegisters: boolean, configuration: number, memberList: number): Rebuild | undefined {
    if (hasRegisters || (this.#backup === undefined && this.#ports.ownGuests().records.length > 0)) return undefined;
    const epochs = this.#backup?.records.map(({ record }) => record.epoch) ?? [];
    const age = { memberList, wallClockMs: this.#ports.wallClockMs() };
    return newRebuild(configuration, age, [this.#rebuild?.epoch ?? 0, ...epochs]);
  }

  learn(received: Rebuild): void {
    const before = this.#rebuild;
    const wasOpen = before?.isComplete === false;
    if (wasOpen) this.#addObserved();
    const { isComplete, epoch } = this.#keep(mergeRebuilds(this.#rebuild ?? received, received));
    const restored = isComplete ? [] : this.#contribute(epoch);
    const after = this.#rebuild as Rebuild;
    if (!isSameValue(before, after)) {
      if (wasOpen || !isComplete) this.#applyStops();
      this.#ports.onChanged(after);
    }
    // The records follow the rebuild, so that no host takes them for current ones.
    for (const record of restored) this.#ports.offer(record);
  }

  tick(): void {
    if (this.#rebuild?.isComplete === false) this.learn(this.#rebuild);
    if (this.#backup === undefined) return;
    this.#supplyFirmware(this.#backup);
    if (!this.#ports.isAdmitted() || this.awaited.includes(this.#ports.self)) return;
    this.#admittedTicks += 1;
    if (this.#admittedTicks < backupTicks) return;
    this.#ports.discardBackup();
    this.#backup = undefined;
  }

  /** A surviving witness names firmware state only by its digest. The store takes the saved files if they match. */
  #supplyFirmware({ records }: SavedGuests): void {
    for (const { record } of records) {
      const held = this.#ports.records.get(record.guest);
      if (held !== undefined && !isComplete(held) && isRecordCurrent(held, record))
        this.#ports.offer(asRestored(record));
    }
  }

  /** @returns the records to restore */
  #contribute(epoch: number): readonly StoredRecord[] {
    const { self } = this.#ports;
    const isAwaited = this.awaited.includes(self);
    this.#addObserved();
    const restored = isAwaited && this.#added?.epoch !== epoch ? this.#addSaved(epoch) : [];
    const defined = isAwaited ? this.#ports.definedGuests() : undefined;
    if (defined !== undefined) {
      const unrecorded = defined.filter((guest) => this.#guests.has(guest) && !this.#added?.surviving.has(guest));
      this.#add({ reported: [self], guests: unrecorded.map((guest) => ({ guest, definedOn: [self] })) });
    }
    if (this.awaited.length === 0) this.#add({ isComplete: true });
    return restored;
  }

  #addSaved(epoch: number): readonly StoredRecord[] {
    const { promised, records, stops } = this.#backup ?? this.#ports.ownGuests();
    const earlier = records.filter(({ record }) => this.#guests.get(record.guest)?.hasRun !== true);
    const surviving = new Set(this.#backup === undefined ? records.map(({ record }) => record.guest) : []);
    this.#added = { epoch, surviving };
    this.#add({
      hasStops: stops !== undefined || surviving.size > 0,
      guests: [
        ...(this.#backup === undefined ? [] : promised).map((guest) => ({ guest })),
        ...earlier.map(({ record: { guest, epoch, serial }, writtenMs }) => ({
          guest,
          record: { epoch, serial, writtenMs },
        })),
        ...(stops ?? []).map(({ guest, ...stop }) => ({ guest, stop })),
      ],
    });
    return this.#backup === undefined ? [] : earlier.map(({ record }) => asRestored(record));
  }

  #addObserved(): void {
    const guests = this.#ports.promisedGuests().flatMap((guest): EarlierGuest | [] => {
      if (this.#ports.isActive(guest)) return { guest, hasRun: true };
      return this.earlierGuest(guest) ?? [];
    });
    this.#add({ guests });
  }

  #applyStops(): void {
    const nowMs = this.#ports.wallClockMs();
    const orders = [...this.#guests.values()].flatMap(({ guest, stop, hasRun }) => {
      if (stop === undefined || hasRun) return [];
      const { serial, by, untilMs } = stop;
      return { guest, serial, by, ...(untilMs !== undefined && { remainingMs: Math.max(0, untilMs - nowMs) }) };
    });
    if (orders.length > 0) this.#ports.applyStops(orders);
  }

  #add(addition: Partial<Rebuild>): void {
    const rebuild = this.#rebuild as Rebuild;
    this.#keep(mergeRebuilds(rebuild, { ...rebuild, guests: [], ...addition }));
  }

  #keep(rebuild: Rebuild): Rebuild {
    this.#rebuild = rebuild;
    this.#guests = new Map(rebuild.guests.map((each) => [each.guest, each]));
    return rebuild;
  }
}

/** A restored record keeps its version, so that any newer one replaces it. It calls no replica current or stale. */
function asRestored(record: StateRecord): StoredRecord {
  const replicas = record.replicas?.map(({ resource, config }) => ({ resource, config, isUnverified: true as const }));
  return { ...record, ...(replicas && { replicas }), applied: false };
}
