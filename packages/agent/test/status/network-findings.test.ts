import type { MemberStatus } from "@berth/p2p/peer-network";
import { expect, it } from "vitest";
import { buildSnapshot } from "../../../../test/support/snapshot-builder.ts";
import type { AgentSnapshot } from "../../src/status/agent-snapshot.ts";
import { ClockSkew } from "../../src/status/peer-status/clock-skew.ts";
import { statusItem } from "../../src/status/views/status-item.ts";

function findings(h2: Partial<MemberStatus>, change: Partial<AgentSnapshot> = {}) {
  const snapshot = buildSnapshot({ hosts: ["h1", "h2", "h3"], guests: { web1: "h1" }, change });
  const peers = snapshot.peers.map((peer) => (peer.member.hostId === "h2" ? { ...peer, ...h2 } : peer));
  return statusItem({ ...snapshot, peers }, []).findings;
}

const paths = (host: string, ...states: readonly ("up" | "down" | "lost")[]) =>
  states.map((state, index) => ({ host, address: `/ip4/10.${index}.0.1/tcp/7946`, state }));

it("names a lost address, where to test it, and whether a spare network is left", () => {
  expect(findings({ paths: paths("h1", "up", "lost") })).toMatchObject([
    {
      code: "NETWORK_LOST",
      headline: "10.1.0.1 is unreachable: network redundancy is gone",
      lines: ["h2 no longer reaches h1 at 10.1.0.1; only one network is left between them"],
      on: "h2",
    },
  ]);
  expect(findings({ paths: paths("h2", "up", "lost", "up") })).toMatchObject([
    { headline: "10.1.0.1 is unreachable", on: "h1" },
  ]);
  expect(findings({ paths: paths("h2", "up", "down") })).toEqual([]);
});

it("reports a flapping link, unless an MTU black hole explains it", () => {
  const flapping = [{ address: "10.0.0.2", count: 5, withinMs: 600_000 }];
  expect(findings({ flapping })).toMatchObject([
    { code: "LINK_FLAPPING", lines: ["the connection to h2 at 10.0.0.2 broke 5 times in the last 10 minutes"] },
  ]);
  expect(findings({ flapping, blackHoles: [{ host: "h2", address: "/ip4/10.0.0.2/tcp/7946" }] })).toMatchObject([
    { code: "MTU_BLACK_HOLE", headline: "Large packets are lost between h1 and h2: check the MTU" },
  ]);
});

/** Each notice from h2 is its arrival time and the apparent clock offset, in seconds. */
function skewLines(...notices: readonly (readonly [number, number])[]) {
  const skew = new ClockSkew();
  for (const [at, offset] of notices) skew.add("h2", { bootMs: at * 1_000, offsetMs: offset * 1_000 });
  return findings({}, { clockSkew: skew.confirmed() }).flatMap(({ lines }) => lines);
}

it("reports clock skew after three skewed notices, until an accurate one arrives", () => {
  expect(skewLines([0, -90], [10, -90], [20, -90])).toEqual(["h2 is 90 s behind h1"]);
  expect(skewLines([0, -90], [10, -90], [20, -90], [21, 0])).toEqual([]);
});

it("does not mistake notices that were delayed by a stall for clock skew", () => {
  expect(skewLines([0, 0], [48, -38], [48, -28], [48, -18], [48, -8])).toEqual([]);
});
