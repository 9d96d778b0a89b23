import type { GuestId, Host, HostId } from "@berth/claims";
import type { HostClock } from "@berth/runtime/clock/host-clock";

/** A read-only view of the ownership protocol. Each call returns the current state. */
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
    return this.guest(guest)?.owned === true;
  }

  /** Returns the configuration, lease and holds. Cheaper than `view` because it omits the guests. */
  standing() {
    return this.#machine.summary(this.#clock.now());
  }

  view() {
    return this.#machine.view(this.#clock.now());
  }

  /** Returns the gossip entries without tombstones, of which there can be thousands. */
  gossip() {
    return this.#machine.gossipEntries(this.#clock.now()).filter(({ entry }) => entry.body !== null);
  }

  placement() {
    return this.#machine.placementSnapshot(this.#clock.now());
  }

  /** Returns the reason why this host would refuse a live migration of the guest, if any. */
  refusesArrival(guest: GuestId, from: HostId): string | undefined {
    return this.#machine.refusesArrival(guest, from, this.#clock.now());
  }
}
