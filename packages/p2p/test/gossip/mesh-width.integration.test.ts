import { expect, it } from "vitest";
import { type FleetHost, gossipHeard, startFleet } from "../../../../test/support/peer-fleet.ts";
import { push } from "../support/peer-messages.ts";
import { startProxiedFleet } from "../support/proxied-fleet.ts";

const fenceMs = 2_000;
const soon = { timeout: 30_000, interval: 20 };

interface Gossip {
  readonly score: { duplicateMessage: () => void };
  getTopics(): string[];
  getMeshPeers(topic: string): string[];
}

function gossipOf({ network }: FleetHost): Gossip {
  if (network.node === undefined) throw new RangeError("the host has not started");
  return network.node.services.gossip as unknown as Gossip;
}

function mesh(host: FleetHost): readonly string[] {
  const gossip = gossipOf(host);
  return gossip.getTopics().flatMap((topic) => gossip.getMeshPeers(topic));
}

it("in a fully connected fleet, every host receives each batch once and nothing is relayed", async () => {
  await using fleet = await startFleet(5, { fenceMs });
  let copies = 0;
  for (const host of fleet.hosts) {
    gossipOf(host).score.duplicateMessage = () => {
      copies += 1;
    };
  }
  for (let seq = 1; seq <= 5; seq += 1) {
    for (const { network, hostId } of fleet.hosts) network.broadcast(push(hostId, seq));
    const all = () => fleet.hosts.every((host) => gossipHeard(host).filter((heard) => heard === seq).length === 4);
    await expect.poll(all, soon).toBe(true);
  }
  expect(copies).toBe(0);
  expect(fleet.hosts.flatMap(mesh)).toEqual([]);
});

it("gossip is relayed around a broken link until the link recovers", async () => {
  await using wired = await startProxiedFleet({ fenceMs });
  const { fleet } = wired;
  const [here, there] = [fleet.host(0), fleet.host(1)];
  wired.cut();
  const state = () => here.network.members().find(({ member }) => member.hostId === "h1")?.state;
  await expect.poll(state, soon).toBe("down");
  let seq = 0;
  const isDelivered = () => {
    seq += 1;
    there.network.broadcast(push("h1", seq));
    return gossipHeard(here).length > 0;
  };
  await expect.poll(isDelivered, soon).toBe(true);
  // The proxy's kernel still acknowledges data, so the unresponsive link is kept for a while.
  await expect.poll(() => mesh(here), soon).toEqual([fleet.host(2).network.peerId]);
  wired.heal();
  await fleet.connected();
  await expect.poll(() => fleet.hosts.flatMap(mesh), soon).toEqual([]);
});
