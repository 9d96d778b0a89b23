import type { CallOutcome, DeadManObservation, ProcessIdentity } from "@berth/claims";
import type { FenceDriver, GuestFreezer, NamedGuest, TrackedGuest, WriteBlocker } from "./fence-driver.ts";

/** Routes each guest to the driver that currently has it, or to the first driver if no other does. */
export class CombinedFenceDriver implements FenceDriver {
  readonly #first: FenceDriver;
  readonly #others: readonly FenceDriver[];

  constructor(deps: { readonly first: FenceDriver; readonly others: readonly FenceDriver[] }) {
    this.#first = deps.first;
    this.#others = deps.others;
  }

  get up(): boolean {
    return this.#all.every(({ up }) => up);
  }

  get degraded(): readonly string[] {
    return this.#all.flatMap(({ degraded }) => degraded);
  }

  /** The first driver's freezer. It finds no process for guests of the other drivers. */
  get freezer(): GuestFreezer | undefined {
    return this.#first.freezer;
  }

  get blocker(): WriteBlocker | undefined {
    return this.#first.blocker;
  }

  async poll(guests: readonly TrackedGuest[]): Promise<readonly DeadManObservation[]> {
    const polls = [...this.#byDriver(guests)].map(([driver, own]) => driver.poll(own));
    // A driver that cannot list its guests might be running any guest, so "off" is not certain.
    const isComplete = this.#others.every(({ up }) => up);
    const observations = (await Promise.all(polls)).flat();
    return isComplete
      ? observations
      : observations.map((observation) =>
          observation.state === "off" ? { ...observation, state: "unknown" } : observation,
        );
  }

  suspend(guest: NamedGuest): Promise<CallOutcome> {
    return this.#driverOf(guest).suspend(guest);
  }

  releaseDisks(guest: NamedGuest): Promise<CallOutcome> {
    return this.#driverOf(guest).releaseDisks(guest);
  }

  reacquireDisks(guest: NamedGuest, staysPaused: boolean): Promise<CallOutcome> {
    return this.#driverOf(guest).reacquireDisks(guest, staysPaused);
  }

  recordStorage(guests: readonly TrackedGuest[]): void {
    for (const driver of this.#all) driver.recordStorage(guests.filter((guest) => this.#driverOf(guest) === driver));
  }

  severOrphans(): void {
    for (const driver of this.#all) driver.severOrphans?.();
  }

  sever(guest: NamedGuest): void {
    this.#driverOf(guest).sever(guest);
  }

  kill(guest: NamedGuest, recorded: ProcessIdentity | undefined): CallOutcome {
    return this.#driverOf(guest).kill(guest, recorded);
  }

  async close(): Promise<void> {
    await Promise.all(this.#all.map((driver) => driver.close()));
  }

  get #all(): readonly FenceDriver[] {
    return [this.#first, ...this.#others];
  }

  #driverOf(guest: NamedGuest): FenceDriver {
    return this.#others.find((driver) => driver.has?.(guest) === true) ?? this.#first;
  }

  #byDriver(guests: readonly TrackedGuest[]): ReadonlyMap<FenceDriver, readonly TrackedGuest[]> {
    return Map.groupBy(guests, (guest) => this.#driverOf(guest));
  }
}
