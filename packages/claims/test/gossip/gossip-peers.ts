/** Fixture of hosts that only gossip. {@link Peer.take} returns the messages that a host has sent. */

import { Membership } from "../../src/base/membership.ts";
import { Outbox } from "../../src/base/outbox.ts";
import { Random } from "../../src/base/random.ts";
import type { GossipMessage, GuestAdvert, HostAdvert } from "../../src/formats/messages.ts";
import { Gossip } from "../../src/gossip/gossip.ts";
import { productionRules } from "../../src/rules/rules.ts";
import { configuration } from "../support/small-machine.ts";

export const start = { bootMs: 0, monoMs: 0 };

export const hostAdvert: HostAdvert = {
  kind: "host",
  inc: 1,
  weight: 1,
  memoryFreeKib: 0,
  load: 0,
  draining: false,
  hypervisor: true,
  matches: [],
  leased: true,
};

export function guestAdvert(guest: string, epoch: number): GuestAdvert {
  return {
    kind: "guest",
    guest,
    uuid: `u-${guest}`,
    promised: true,
    mode: "quorum",
    owner: "h1",
    inc: 1,
    epoch,
    runId: "r",
    startedAtMs: 0,
    state: "running",
    classMatch: true,
  };
}

export class Peer {
  readonly outbox = new Outbox({ rules: productionRules });
  readonly gossip: Gossip;

  constructor(name: string, life = 1) {
    const membership = new Membership({ outbox: this.outbox }, { fleet: "f", config: configuration(["h1"]) });
    const deps = { outbox: this.outbox, membership, random: new Random(1) };
    this.gossip = new Gossip(deps, { self: name, life }, start);
  }

  take(): readonly GossipMessage[] {
    const sent = this.outbox.take(undefined).send.map((s) => s.message);
    return sent.filter((m): m is GossipMessage => m.kind.startsWith("gossip-"));
  }
}
