import type { Now } from "../base/time.ts";
import type { GuestId, HostId } from "../base/types.ts";
import { decodeGuestAdvert } from "../formats/guest-adverts.ts";
import { decodeHostAdvert } from "../formats/host-adverts.ts";
import type { GossipEntry } from "../formats/messages.ts";
import { guestKey } from "../formats/messages.ts";
import { guestAdvert, hostAdvert, learnFromGossip } from "./adverts.ts";
import { Answers } from "./claiming/confirmations.ts";
import { DuplicateWatch } from "./claiming/duplicates.ts";
import type { ControllerContext } from "./context.ts";
import { stateOf } from "./context.ts";
import { ownedClaim } from "./state/claim.ts";
import { isActive } from "./state.ts";

export class Advertiser {
  readonly #context: ControllerContext;
  readonly #toAdvertise = new Set<GuestId>();
  readonly #runNumbers = new Map<HostId, number>();
  readonly #policies = new Map<HostId, string | undefined>();
  readonly #duplicates: DuplicateWatch;
  readonly #answers: Answers;
  #unclaimed = "";

  constructor(context: ControllerContext) {
    this.#context = context;
    this.#duplicates = new DuplicateWatch(context);
    this.#answers = new Answers(context);
  }

  changed(guest: GuestId): void {
    this.#toAdvertise.add(guest);
  }

  withdraw(guest: GuestId, now: Now): void {
    this.#toAdvertise.delete(guest);
    this.#context.gossip.advertise(guestKey(guest), null, now);
  }

  publish(hostChanged: boolean, now: Now): void {
    const { all, gossip, holds, self, here } = this.#context;
    const pins = here.pinned.size;
    for (const guest of holds.stops.takeChangedAdverts()) this.changed(guest);
    for (const guest of this.#toAdvertise) {
      const g = all.get(guest);
      if (g === undefined) continue;
      gossip.advertise(guestKey(guest), guestAdvert(this.#context, g), now);
      if (ownedClaim(g)?.pinState === undefined) here.pinned.delete(guest);
      else here.pinned.add(guest);
      this.#answers.consider(guest);
      if (g.observed !== undefined) this.#duplicates.check(g.observed.uuid, guest, now);
    }
    // Clearing allocates a new table, even if the set is empty.
    if (this.#toAdvertise.size > 0) this.#toAdvertise.clear();
    const { digest } = gossip.store.unclaimedOn(self);
    if (this.#answers.update(now) || hostChanged || pins !== here.pinned.size || digest !== this.#unclaimed)
      gossip.advertise("host", hostAdvert(this.#context, now, this.#answers.current), now);
    this.#unclaimed = digest;
  }

  receive(updates: readonly GossipEntry[], now: Now): void {
    for (const entry of updates) {
      if (entry.body?.kind === "host") {
        if (entry.origin !== this.#context.self)
          this.#context.startupBarrier.onHost(entry.origin, entry.body.leased, now);
        this.#onPeerPolicy(entry.origin, decodeHostAdvert(entry.body).policy, now);
        this.#onHostAdvert(entry);
        if ((decodeHostAdvert(entry.body).answers?.size ?? 0) > 0) this.#touchRivalsOf(entry.origin);
        continue;
      }
      const guest = entry.body?.guest ?? entry.key.slice(guestKey("").length);
      // A peer may have found a pin that this host has forgotten together with its guest.
      const isOwnPin =
        entry.body?.owner === this.#context.self && this.#context.pins.isOwn(decodeGuestAdvert(entry.body));
      const g = isOwnPin ? stateOf(this.#context, guest) : this.#context.all.get(guest);
      if (g !== undefined && learnFromGossip(this.#context, g, entry, now)) this.changed(guest);
      if (entry.origin === g?.known?.owner && this.#context.holds.stops.overflow(guest) !== undefined)
        this.changed(guest);
      if (g !== undefined) this.#context.touch(g);
      this.#answers.consider(guest);
      if (entry.body !== null) this.#duplicates.check(entry.body.uuid, guest, now);
    }
  }

  #touchRivalsOf(host: HostId): void {
    const { all, gossip } = this.#context;
    for (const g of all.values()) if (isActive(g) && gossip.store.guest(g.guest).has(host)) this.#context.touch(g);
  }

  /** Extends the wait for the remaining hosts each time another host receives this host's policy. */
  #onPeerPolicy(host: HostId, policy: string | undefined, now: Now): void {
    const { here } = this.#context;
    if (policy === here.policy && this.#policies.get(host) !== policy) here.policyReceivedMs = now.bootMs;
    this.#policies.set(host, policy);
  }

  /** A host in a new agent run may have forgotten its claims, so those that it is known to hold are re-advertised. */
  #onHostAdvert(entry: GossipEntry): void {
    if (entry.origin === this.#context.self || this.#runNumbers.get(entry.origin) === entry.life) return;
    this.#runNumbers.set(entry.origin, entry.life);
    for (const g of this.#context.all.values()) if (g.known?.owner === entry.origin) this.changed(g.guest);
  }
}
