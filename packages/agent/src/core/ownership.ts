import type { GuestId, Host, HostId } from "@berth/claims";
import type { HostClock } from "@berth/runtime/clock/host-clock";

export class Ownership {
  readonly #machine: Host;
  readonly #clock: HostClock;

  constructor(machine: Host, clock: HostClock) {
    this.#machine = machine;
    this.#clock = clock;
  }

  guest(guest: GuestId) {
    return this.#machine.guest(guest);
  }

  owns(guest: GuestId): boolean {
    return this.#machine.owns(guest);
  }

  mayRunOn(guest: GuestId) {
    return this.#machine.mayRunOn(guest, this.#clock.now());
  }

  mayRunGuests(host: HostId, inc: number) {
    return this.#machine.mayRunGuests(host, inc, this.#clock.now());
  }

  /** Cheaper than `view` because it omits the guests and their stop orders. */
  standing() {
    return this.#machine.summary(this.#clock.now());
  }

  stops(guest?: GuestId) {
    return this.#machine.stops(this.#clock.now(), guest);
  }

  view(scope?: "owned") {
    return this.#machine.view(this.#clock.now(), scope);
  }

  isPausedBy(guest: GuestId, job: string): boolean {
    return this.#machine.jobPauses().some((pause) => pause.guest === guest && pause.job === job);
  }

  /** Returns the gossip entries without tombstones, of which there can be thousands. */
  gossip() {
    return this.#machine.gossipEntries(this.#clock.now()).filter(({ entry }) => entry.body !== null);
  }

  advertsOf(guest: GuestId) {
    return this.#machine.advertsOf(guest);
  }

  placement() {
    return this.#machine.placementSnapshot(this.#clock.now());
  }

  refusesExecution(guest: GuestId): string | undefined {
    return this.#machine.refusesExecution(guest, this.#clock.now());
  }

  refusesArrival(guest: GuestId, from: HostId): string | undefined {
    return this.#machine.refusesArrival(guest, from, this.#clock.now());
  }
}
