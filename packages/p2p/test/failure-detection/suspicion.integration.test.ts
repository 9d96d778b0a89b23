import { describe, expect, it } from "vitest";
import { Fleet, type FleetHost } from "../../../../test/support/peer-fleet.ts";
import type { PeerDown } from "../../src/peer-network.ts";
import { AwakeStopwatch } from "../support/awake-stopwatch.ts";
import { startPeerChild } from "../support/peer-child.ts";
import { startProxiedFleet } from "../support/proxied-fleet.ts";

const fenceMs = 2_000;
const soon = { timeout: 30_000, interval: 10 };

function downs({ network }: FleetHost): PeerDown[] {
  const recorded: PeerDown[] = [];
  network.onPeerDown((event) => recorded.push(event));
  return recorded;
}

const statusOf = ({ network }: FleetHost, host: string) =>
  network.members().find(({ member }) => member.hostId === host);

describe("an unresponsive peer", () => {
  it("is reported down together with the hosts that still reach it", async () => {
    await using proxied = await startProxiedFleet({ fenceMs }, "up");
    const { fleet } = proxied;
    const recorded = downs(fleet.host(0));
    proxied.cut();
    await expect.poll(() => recorded, soon).toMatchObject([{ host: "h1", reason: "silent", heardBy: ["h2"] }]);
    expect(fleet.host(0).network.counters().suspected).toBeGreaterThan(0);
    await expect.poll(() => statusOf(fleet.host(0), "h1")?.heardBy, soon).toEqual(["h2"]);
    proxied.heal();
    await expect.poll(() => statusOf(fleet.host(0), "h1")?.state, soon).toBe("up");
    expect(statusOf(fleet.host(0), "h1")?.heardBy).toEqual([]);
  });

  it("is reported down within half a lease when no other host reaches it either", async () => {
    await using fleet = new Fleet({ fenceMs });
    for (let index = 0; index < 2; index += 1) await fleet.add();
    await using child = await startPeerChild("child", fenceMs);
    child.introduce(fleet.membersFor(0));
    for (const [index, { network }] of fleet.hosts.entries()) {
      network.replaceMembers([...fleet.membersFor(index), child.member]);
    }
    await fleet.connected("up");
    const recorded = downs(fleet.host(0));
    using stopwatch = new AwakeStopwatch();
    child.signal("SIGSTOP");
    await expect.poll(() => recorded, soon).toMatchObject([{ host: "child", heardBy: [] }]);
    expect(stopwatch.elapsedMs).toBeLessThanOrEqual(fenceMs / 2);
    child.signal("SIGCONT");
    await expect.poll(() => statusOf(fleet.host(0), "child")?.state, soon).toBe("up");
  });
});

describe("with staggered heartbeats", () => {
  it("a live peer stays up, and all hosts detect a stopped peer within half a lease", async () => {
    const fenceMs = 4_000;
    await using fleet = new Fleet({ fenceMs, internals: () => ({ beatPeersMax: 2 }) });
    for (let index = 0; index < 5; index += 1) await fleet.add();
    await using child = await startPeerChild("child", fenceMs, 2);
    child.introduce(fleet.membersFor(0));
    for (const [index, { network }] of fleet.hosts.entries()) {
      network.replaceMembers([...fleet.membersFor(index), child.member]);
    }
    // Gossip streams open one after another. If the child stopped before, it would delay those between live hosts,
    // whose connections the stream guard then replaces.
    await fleet.connected("gossip");
    const recorded = fleet.hosts.map(downs);
    expect(fleet.host(0).network.links?.heartbeatIntervalMs).toBe(0.3 * fenceMs);
    const frameAgeMs = () =>
      Math.max(
        ...fleet
          .host(0)
          .network.members()
          .map(({ heardAgeMs }) => heardAgeMs ?? 0),
      );
    // Every peer keeps sending heartbeats, although each round goes to only two links.
    for (let round = 0; round < 5; round += 1) await expect.poll(frameAgeMs, soon).toBeLessThan(fenceMs / 5);
    // The first heartbeats of all links are simultaneous. From the second on they are staggered.
    const spreadMs = () => {
      const ages = fleet.hosts.map((host) => statusOf(host, "child")?.heardAgeMs ?? 0);
      return Math.max(...ages) - Math.min(...ages);
    };
    await expect.poll(spreadMs, soon).toBeGreaterThan(fenceMs / 10);
    expect(recorded.flat()).toEqual([]);
    using stopwatch = new AwakeStopwatch();
    child.signal("SIGSTOP");
    await expect.poll(() => recorded.every((events) => events.some(({ host }) => host === "child")), soon).toBe(true);
    expect(stopwatch.elapsedMs).toBeLessThanOrEqual(fenceMs / 2);
    const log = JSON.stringify(fleet.hosts.map((host) => host.log));
    expect(
      recorded.flat().filter(({ host }) => host !== "child"),
      log,
    ).toEqual([]);
  });
});
