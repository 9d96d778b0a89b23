import type { CallOutcome, DeadManObservation, ProcessIdentity } from "@berth/claims";
import type { FenceDriver, LookedFor, NamedGuest } from "./fence-driver.ts";

/**
 * The dead-man's hands on several hypervisors as one. A guest belongs to the hand that says so at this moment, and otherwise to the
 * first one, which looks for it wherever it can.
 */
export class CombinedFenceDriver implements FenceDriver {
  readonly #first: FenceDriver;
  readonly #others: readonly FenceDriver[];

  constructor(components: { readonly first: FenceDriver; readonly others: readonly FenceDriver[] }) {
    this.#first = components.first;
    this.#others = components.others;
  }

  get up(): boolean {
    return this.#all.every(({ up }) => up);
  }

  get degraded(): readonly string[] {
    return this.#all.flatMap(({ degraded }) => degraded);
  }

  async look(guests: readonly LookedFor[]): Promise<readonly DeadManObservation[]> {
    const looks = [...this.#byHand(guests)].map(([hand, own]) => hand.look(own));
    return (await Promise.all(looks)).flat();
  }

  suspend(guest: NamedGuest): Promise<CallOutcome> {
    return this.#handOf(guest).suspend(guest);
  }

  letGo(guest: NamedGuest): Promise<CallOutcome> {
    return this.#handOf(guest).letGo(guest);
  }

  takeDisks(guest: NamedGuest, staysPaused: boolean): Promise<CallOutcome> {
    return this.#handOf(guest).takeDisks(guest, staysPaused);
  }

  note(guests: readonly LookedFor[]): void {
    for (const hand of this.#all) hand.note(guests.filter((guest) => this.#handOf(guest) === hand));
  }

  sever(guest: NamedGuest): void {
    this.#handOf(guest).sever(guest);
  }

  kill(guest: NamedGuest, recorded: ProcessIdentity | undefined): CallOutcome {
    return this.#handOf(guest).kill(guest, recorded);
  }

  async close(): Promise<void> {
    await Promise.all(this.#all.map((hand) => hand.close()));
  }

  get #all(): readonly FenceDriver[] {
    return [this.#first, ...this.#others];
  }

  #handOf(guest: NamedGuest): FenceDriver {
    return this.#others.find((hand) => hand.has?.(guest) === true) ?? this.#first;
  }

  #byHand(guests: readonly LookedFor[]): ReadonlyMap<FenceDriver, readonly LookedFor[]> {
    return Map.groupBy(guests, (guest) => this.#handOf(guest));
  }
}
