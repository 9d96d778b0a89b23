import { describe, expect, it } from "vitest";
import { Fleet, type FleetHost, startFleet } from "../../../../test/support/peer-fleet.ts";
import type { PeerDown, PeerUp } from "../../src/peer-network.ts";
import { AwakeStopwatch } from "../support/awake-stopwatch.ts";
import { startBlackHole } from "../support/black-hole.ts";
import { startPeerChild } from "../support/peer-child.ts";

const fenceMs = 2_000;
const soon = { timeout: 30_000, interval: 10 };

function events({ network }: FleetHost): (PeerUp | PeerDown)[] {
  const recorded: (PeerUp | PeerDown)[] = [];
  network.onPeerUp((event) => recorded.push(event));
  network.onPeerDown((event) => recorded.push(event));
  return recorded;
}

async function startPair(fleet: Fleet) {
  const host = await fleet.add();
  const child = await startPeerChild("child", fenceMs);
  const recorded = events(host);
  child.introduce(fleet.membersFor(0));
  host.network.replaceMembers([...fleet.membersFor(0), child.member]);
  await expect.poll(() => recorded.map(({ kind }) => kind), soon).toEqual(["up"]);
  return { host, child, told: recorded };
}

/** Runs `action` and returns the milliseconds until the next event. */
async function untilNext(recorded: readonly unknown[], action: () => void): Promise<number> {
  const count = recorded.length;
  using stopwatch = new AwakeStopwatch();
  action();
  await expect.poll(() => recorded.length, soon).toBeGreaterThan(count);
  return stopwatch.elapsedMs;
}

describe("a peer", () => {
  it("is reported down well within half a lease when it is killed", async () => {
    await using fleet = new Fleet({ fenceMs });
    const { child, told: recorded } = await startPair(fleet);
    await using _ = child;
    expect(await untilNext(recorded, () => child.signal("SIGKILL"))).toBeLessThan(fenceMs / 2);
    expect(recorded[1]).toMatchObject({ kind: "down", host: "child", reason: "closed" });
  });

  it("is reported down within half a lease when it is stopped, and up again when it continues", async () => {
    await using fleet = new Fleet({ fenceMs });
    const { host, child, told: recorded } = await startPair(fleet);
    await using _ = child;
    expect(await untilNext(recorded, () => child.signal("SIGSTOP"))).toBeLessThanOrEqual(fenceMs / 2);
    expect(recorded[1]).toMatchObject({ kind: "down", reason: "silent" });
    expect(host.network.members()[0]?.heardAgeMs).toBeGreaterThan(fenceMs * 0.4);
    await untilNext(recorded, () => child.signal("SIGCONT"));
    expect(recorded[2]).toMatchObject({ kind: "up", host: "child", isSameLink: true });
  });

  it("is reported down within half a lease when partitioned, and is redialed after the partition heals", async () => {
    await using fleet = new Fleet({ fenceMs });
    await fleet.add();
    await fleet.add();
    const proxies = await Promise.all(fleet.hosts.map(({ network }) => startBlackHole(network.addresses[0] ?? "")));
    await using first = proxies[0];
    await using second = proxies[1];
    for (const [index, { network }] of fleet.hosts.entries()) {
      const members = fleet.membersFor(index);
      network.replaceMembers(members.map((member, at) => ({ ...member, addresses: [proxies[at]?.address ?? ""] })));
    }
    await fleet.connected("up");
    const recorded = fleet.hosts.map(events);
    const cut = () => {
      first?.cut();
      second?.cut();
    };
    expect(await untilNext(recorded[0] ?? [], cut)).toBeLessThanOrEqual(fenceMs / 2);
    const heal = () => {
      first?.heal();
      second?.heal();
    };
    expect(await untilNext(recorded[0] ?? [], heal)).toBeLessThan(4_000);
    await expect.poll(() => recorded[1]?.map(({ kind }) => kind), soon).toEqual(["down", "up"]);
    expect(recorded[0]?.[1]).toMatchObject({ kind: "up", downMs: expect.any(Number) });
  });

  it("is not reported down by a host that was itself stalled", async () => {
    await using fleet = await startFleet(2, { fenceMs });
    const recorded = fleet.hosts.flatMap((host) => [events(host)]);
    const startedMs = performance.now();
    while (performance.now() - startedMs < fenceMs);
    const frameAgeMs = () => Math.max(...fleet.hosts.map(({ network }) => network.members()[0]?.heardAgeMs ?? fenceMs));
    await expect.poll(frameAgeMs, soon).toBeLessThan(fenceMs / 10);
    expect(recorded.flat()).toEqual([]);
  });

  it("has a measured round-trip time below the heartbeat interval", async () => {
    await using fleet = await startFleet(2, { fenceMs });
    await expect.poll(() => fleet.host(0).network.members()[0]?.roundTripMs, soon).toBeLessThan(100);
  });
});

describe("the member list", () => {
  it("lets only the lower peer id dial, and gives each pair one connection", async () => {
    await using fleet = await startFleet(4, { fenceMs });
    const ids = fleet.hosts.map(({ network }) => network.peerId).sort();
    for (const { network } of fleet.hosts) {
      expect(network.node?.getConnections().length).toBe(3);
      expect(network.counters().dialled >= 1).toBe(network.peerId !== ids.at(-1));
    }
  });

  it("disconnects a removed host and refuses its reconnects", async () => {
    await using fleet = await startFleet(2, { fenceMs });
    // Remove the host with the lower peer id, because that host dials and will try to reconnect.
    const [dialing, dialed] = [...fleet.hosts].sort((a, b) => (a.network.peerId < b.network.peerId ? -1 : 1));
    if (dialing === undefined || dialed === undefined) throw new RangeError("two hosts were started");
    const [cut, removerEvents] = [events(dialing), events(dialed)];
    dialed.network.replaceMembers([]);
    await expect
      .poll(() => removerEvents, soon)
      .toMatchObject([{ kind: "down", host: dialing.hostId, reason: "removed" }]);
    await expect.poll(() => cut, soon).toMatchObject([{ kind: "down", host: dialed.hostId, reason: "closed" }]);
    expect(dialed.network.members()).toEqual([]);
    await expect.poll(() => dialed.network.counters()["unknown-peer"], soon).toBeGreaterThan(0);
    expect(cut).toHaveLength(1);
  });
});
