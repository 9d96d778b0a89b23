/**
 * The four ways in which libp2p's gossip fails silently. Each is tested twice: with its guard nothing is lost, and
 * without it the loss occurs. Gap pulls are disabled where they would mask the guard's effect.
 */

import { multiaddr } from "@multiformats/multiaddr";
import { describe, expect, it } from "vitest";
import { startFrozenHost } from "../../../../test/support/hostile-host.ts";
import { Fleet, type FleetHost, gossipHeard, hasGossip, startFleet } from "../../../../test/support/peer-fleet.ts";
import { createHostKey } from "../../src/identity/host-key.ts";
import type { PeerGuards } from "../../src/peer-internals.ts";
import { AwakeStopwatch } from "../support/awake-stopwatch.ts";
import { push } from "../support/peer-messages.ts";

/** How long to wait before concluding that gossip is lost. */
const lossMs = 2_500;
/** Timeout for gossip that must arrive. The slowest guard takes three seconds to retry, disconnect and redial. */
const eventuallyMs = 20_000;

async function becomesTrue(condition: () => boolean, withinMs: number): Promise<boolean> {
  using stopwatch = new AwakeStopwatch();
  let isTrue = false;
  const isDecided = () => {
    isTrue = condition();
    return isTrue || stopwatch.elapsedMs > withinMs;
  };
  await expect.poll(isDecided, { timeout: 90_000, interval: 20 }).toBe(true);
  return isTrue;
}

function arrives(host: FleetHost, seq: number, timeout: number): Promise<boolean> {
  return becomesTrue(() => gossipHeard(host).includes(seq), timeout);
}

describe("more than ten peers on one address", () => {
  async function gossipOfOneAmongMany(guards: Partial<PeerGuards>, withinMs = eventuallyMs): Promise<boolean> {
    // A star topology whose hub sees all peers at one IP address. Pulls are disabled, so only gossip can deliver.
    const knows = (index: number, other: number) => index === 0 || other === 0;
    await using fleet = await startFleet(16, { knows, guards: { pullGaps: false, cutSilent: false, ...guards } }, "up");
    const leaf = fleet.host(1);
    await expect.poll(() => fleet.host(0).network.node?.services.gossip.getPeers()).toHaveLength(15);
    // The hub scores its peers during the first second, so only gossip sent after that counts.
    const startedMs = performance.now();
    let settled = Number.POSITIVE_INFINITY;
    let seq = 0;
    return await becomesTrue(() => {
      seq += 1;
      if (performance.now() - startedMs > 1_200) settled = Math.min(settled, seq);
      leaf.network.broadcast(push("h1", seq));
      return gossipHeard(fleet.host(0)).some((received) => received >= settled);
    }, withinMs);
  }

  it("exchange gossip, because sharing an address is not penalized", async () => {
    expect(await gossipOfOneAmongMany({})).toBe(true);
  });

  it("lose gossip with libp2p's default colocation penalty", async () => {
    expect(await gossipOfOneAmongMany({ colocationWeight: -5 }, lossMs)).toBe(false);
  });
});

describe("gossip after one of two connections between two hosts dies", () => {
  const silentMs = 6_000;

  async function gossipAfterConnectionDies(guards: Partial<PeerGuards>, withinMs = eventuallyMs): Promise<boolean> {
    await using fleet = await startFleet(2, { guards: { pullGaps: false, ...guards } });
    const [a, b] = [fleet.host(0), fleet.host(1)];
    const [dialing, dialed] = a.network.peerId < b.network.peerId ? [a, b] : [b, a];
    const first = dialing.network.node?.getConnections()[0];
    let identified = 0;
    for (const { network } of fleet.hosts) network.node?.addEventListener("peer:identify", () => identified++);
    const address = multiaddr(`${dialed.network.addresses[0]}/p2p/${dialed.network.peerId}`);
    const second = await dialing.network.node?.dial(address, { force: true });
    const member = fleet.membersFor(9).find(({ hostId }) => hostId === dialed.hostId);
    if (second === undefined || member === undefined) throw new RangeError("the test has not started");
    // Votes and heartbeats move to the second connection, as after two simultaneous dials. Gossip stays on the first.
    await dialing.network.links?.open(second, member, AbortSignal.timeout(eventuallyMs));
    await expect.poll(() => dialed.network.links?.get(dialing.hostId)?.isEstablished).toBe(true);
    // Wait until gossipsub on both sides knows of the second connection and has kept its streams on the first.
    await expect.poll(() => identified).toBe(2);
    first?.abort(new DOMException("cut by the test", "AbortError"));
    let seq = 0;
    return await becomesTrue(() => {
      seq += 1;
      a.network.broadcast(push("h0", seq));
      return gossipHeard(b).length > 0;
    }, withinMs);
  }

  it("resumes, because the stream guard disconnects and redials the peer", async () => {
    expect(await gossipAfterConnectionDies({ endOlder: false, negotiationMs: 500 })).toBe(true);
  });

  it("continues when the newer connection closes the older one", async () => {
    expect(await gossipAfterConnectionDies({})).toBe(true);
  });

  it("never resumes without these two guards", async () => {
    expect(await gossipAfterConnectionDies({ endOlder: false, cutSilent: false, negotiationMs: 500 }, silentMs)).toBe(
      false,
    );
  });
});

describe("an oversized gossip message", () => {
  async function gossipAfterOversize(guards: Partial<PeerGuards>, withinMs = eventuallyMs): Promise<boolean> {
    await using fleet = await startFleet(2, { guards });
    const [a, b] = [fleet.host(0), fleet.host(1)];
    const huge = { ...push("h0", 1), fleet: "x".repeat(600 * 1024) };
    const outcome = a.network.broadcast(huge);
    expect(outcome.kind).toBe(guards.checkSize === false ? "queued" : "dropped");
    // Later gossip is lost only after the receiver has processed the oversized message.
    a.network.broadcast(push("h0", 2));
    await arrives(b, 2, 500);
    a.network.broadcast(push("h0", 3));
    return await arrives(b, 3, withinMs);
  }

  it("is refused before it is published, and later gossip arrives", async () => {
    expect(await gossipAfterOversize({ pullGaps: false, cutSilent: false })).toBe(true);
  });

  it("blocks all later gossip if the size check is disabled", async () => {
    expect(await gossipAfterOversize({ checkSize: false, pullGaps: false, cutSilent: false }, lossMs)).toBe(false);
  });

  it("from a peer does not block later gossip, thanks to pulls and reconnecting", async () => {
    expect(await gossipAfterOversize({ checkSize: false })).toBe(true);
  });
});

describe("a frozen peer that connects first", () => {
  async function isHealthyPeerServed(guards: Partial<PeerGuards>): Promise<boolean> {
    await using fleet = new Fleet({ guards: { cutSilent: false, ...guards } });
    const hub = await fleet.add();
    const healthy = await fleet.add();
    const frozenKey = await createHostKey();
    const frozen = await startFrozenHost(frozenKey, ["/berth/test/meshsub/1.1.0"]);
    try {
      const member = { hostId: "frozen", peerId: frozenKey.peerId, addresses: [], role: "member" as const };
      hub.network.replaceMembers([member, ...fleet.membersFor(0)]);
      const { node } = hub.network;
      // The identify exchange starts gossip with the frozen peer, as when its link opens.
      await node?.services.identify.identify(await node.dial(frozen.getMultiaddrs()));
      healthy.network.replaceMembers(fleet.membersFor(1));
      const served = () => hasGossip(healthy.network, hub.network.peerId);
      return await becomesTrue(served, lossMs + 300);
    } finally {
      await frozen.stop();
    }
  }

  it("delays gossip with a healthy peer by at most two seconds", async () => {
    expect(await isHealthyPeerServed({})).toBe(true);
  });

  it("delays gossip with a healthy peer for longer with libp2p's default negotiation timeout", async () => {
    expect(await isHealthyPeerServed({ negotiationMs: 10_000 })).toBe(false);
  });
});
