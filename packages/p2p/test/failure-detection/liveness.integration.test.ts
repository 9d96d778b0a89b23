/**
 * Tests how quickly a dead peer is detected, that a live peer is not declared dead, and how quickly peers reconnect.
 */

import { describe, expect, it } from "vitest";
import { Fleet, type FleetHost, startFleet } from "../../../../test/support/peer-fleet.ts";
import type { PeerDown, PeerUp } from "../../src/peer-network.ts";
import { AwakeStopwatch } from "../support/awake-stopwatch.ts";
import { startBlackHole } from "../support/black-hole.ts";
import { startPeerChild } from "../support/peer-child.ts";

const fenceMs = 2_000;
const soon = { timeout: 30_000, interval: 10 };

function events({ network }: FleetHost): (PeerUp | PeerDown)[] {
  const told: (PeerUp | PeerDown)[] = [];
  network.onPeerUp((event) => told.push(event));
  network.onPeerDown((event) => told.push(event));
  return told;
}

/** Starts a host in this process and one in a child process, and connects them. */
async function startPair(fleet: Fleet) {
  const host = await fleet.add();
  const child = await startPeerChild("child", fenceMs);
  const told = events(host);
  child.introduce(fleet.membersFor(0));
  host.network.replaceMembers([...fleet.membersFor(0), child.member]);
  await expect.poll(() => told.map(({ kind }) => kind), soon).toEqual(["up"]);
  return { host, child, told };
}

/** Runs `action` and returns the milliseconds until the next event. */
async function untilNext(told: readonly unknown[], act: () => void): Promise<number> {
  const count = told.length;
  using stopwatch = new AwakeStopwatch();
  act();
  await expect.poll(() => told.length, soon).toBeGreaterThan(count);
  return stopwatch.elapsedMs;
}

describe("a peer", () => {
  it("is reported down well within half of T_fence when it is killed", async () => {
    await using fleet = new Fleet({ fenceMs });
    const { child, told } = await startPair(fleet);
    await using _ = child;
    expect(await untilNext(told, () => child.signal("SIGKILL"))).toBeLessThan(fenceMs / 2);
    expect(told[1]).toMatchObject({ kind: "down", host: "child", reason: "closed" });
  });

  it("is reported down within half of T_fence when it is stopped, and up again when it continues", async () => {
    await using fleet = new Fleet({ fenceMs });
    const { host, child, told } = await startPair(fleet);
    await using _ = child;
    expect(await untilNext(told, () => child.signal("SIGSTOP"))).toBeLessThanOrEqual(fenceMs / 2);
    expect(told[1]).toMatchObject({ kind: "down", reason: "silent" });
    expect(host.network.members()[0]?.heardAgeMs).toBeGreaterThan(fenceMs * 0.4);
    await untilNext(told, () => child.signal("SIGCONT"));
    expect(told[2]).toMatchObject({ kind: "up", host: "child", isSameLink: true });
  });

  it("is reported down within half of T_fence when partitioned, and is redialed after the partition heals", async () => {
    await using fleet = new Fleet({ fenceMs });
    await fleet.add();
    await fleet.add();
    const wires = await Promise.all(fleet.hosts.map(({ network }) => startBlackHole(network.addresses[0] ?? "")));
    await using first = wires[0];
    await using second = wires[1];
    for (const [index, { network }] of fleet.hosts.entries()) {
      const members = fleet.membersFor(index);
      network.replaceMembers(members.map((member, at) => ({ ...member, addresses: [wires[at]?.address ?? ""] })));
    }
    await fleet.connected("up");
    const told = fleet.hosts.map(events);
    const cut = () => {
      first?.cut();
      second?.cut();
    };
    expect(await untilNext(told[0] ?? [], cut)).toBeLessThanOrEqual(fenceMs / 2);
    const heal = () => {
      first?.heal();
      second?.heal();
    };
    expect(await untilNext(told[0] ?? [], heal)).toBeLessThan(4_000);
    await expect.poll(() => told[1]?.map(({ kind }) => kind), soon).toEqual(["down", "up"]);
    expect(told[0]?.[1]).toMatchObject({ kind: "up", downMs: expect.any(Number) });
  });

  it("is not reported down by a host that was itself stalled", async () => {
    await using fleet = await startFleet(2, { fenceMs });
    const told = fleet.hosts.flatMap((host) => [events(host)]);
    const startedMs = performance.now();
    while (performance.now() - startedMs < fenceMs);
    const heardMs = () => Math.max(...fleet.hosts.map(({ network }) => network.members()[0]?.heardAgeMs ?? fenceMs));
    await expect.poll(heardMs, soon).toBeLessThan(fenceMs / 10);
    expect(told.flat()).toEqual([]);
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
    const [dialling, dialled] = [...fleet.hosts].sort((a, b) => (a.network.peerId < b.network.peerId ? -1 : 1));
    if (dialling === undefined || dialled === undefined) throw new RangeError("two hosts were started");
    const [cut, cutting] = [events(dialling), events(dialled)];
    dialled.network.replaceMembers([]);
    await expect.poll(() => cutting, soon).toMatchObject([{ kind: "down", host: dialling.hostId, reason: "removed" }]);
    await expect.poll(() => cut, soon).toMatchObject([{ kind: "down", host: dialled.hostId, reason: "closed" }]);
    expect(dialled.network.members()).toEqual([]);
    await expect.poll(() => dialled.network.counters()["unknown-peer"], soon).toBeGreaterThan(0);
    expect(cut).toHaveLength(1);
  });
});
