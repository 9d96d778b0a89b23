import { stuckMs } from "@berth/claims";
import { expect, test } from "vitest";
import type { Fault } from "../src/faults/faults.ts";
import { anyHost, directedFleet } from "../src/mutants/directed-fleet.ts";
import { World } from "../src/world/world.ts";

const atMs = 20_000;

/** Lists each start and stop of the guest after the first fault. The guest starts on h1, and h2 to h4 vote. */
function interruptions(faults: readonly Fault[], blocksDatagrams = false, withoutStandby: number[] = []) {
  const world = new World({ ...directedFleet([anyHost, ...faults]), blocksDatagrams, withoutStandby });
  world.runUntil(atMs - 1);
  const seen: { what: string; afterMs: number }[] = [];
  world.oracle.onExecution = (_, node, executing) =>
    seen.push({ what: `${executing ? "runs" : "stops"} on h${node + 1}`, afterMs: world.queue.nowMs - atMs });
  world.runUntil(atMs + 120_000);
  expect(world.oracle.violations).toEqual([]);
  return seen;
}

const onAll = (fault: object) => [0, 1, 2, 3].map((host) => ({ atMs, host, ...fault }) as Fault);

test.each<[string, Fault[]]>([
  ["the owner's main thread is blocked", [{ atMs, kind: "agent-stall", host: 0, forMs: 40_000 }]],
  ["every main thread is blocked", onAll({ kind: "agent-stall", forMs: 40_000 })],
  ["the owner's connections deliver nothing", [{ atMs, kind: "streams-lost", host: 0, forMs: 90_000 }]],
])("a guest keeps running while %s, but pauses if the lease channel is blocked", (_, faults) => {
  expect(interruptions(faults)).toEqual([]);
  expect(interruptions(faults, true)[0]?.what).toBe("stops on h1");
});

test("a guest keeps running through an outage of 2.7 s, wherever it falls between two renewals", () => {
  for (let offsetMs = 0; offsetMs < 1_000; offsetMs += 125)
    expect(interruptions([{ atMs: atMs + offsetMs, kind: "outage", forMs: 2_700 }])).toEqual([]);
});

test("an agent that stays blocked for a minute is replaced, and its guest keeps running", () => {
  expect(interruptions([{ atMs, kind: "agent-stall", host: 0, forMs: 200_000 }])).toEqual([]);
});

test.each([0, 1, 2, 3])("a guest keeps running while all agents are down, and host %i returns first", (first) => {
  const crash = (host: number): Fault => ({
    atMs,
    kind: "agent-crash",
    host,
    forMs: 20_000 * (1 + ((host + 4 - first) % 4)),
  });
  expect(interruptions([0, 1, 2, 3].map(crash))).toEqual([]);
});

test.each([1, 150, 900])("a guest keeps running while each of its agents crashes after %i ms", (livesMs) => {
  const crash = (index: number): Fault => ({
    atMs: atMs + index * (600 + livesMs),
    kind: "agent-crash",
    host: 0,
    forMs: 600,
  });
  expect(interruptions([...Array(40).keys()].map(crash))).toEqual([]);
});

test("without a standby, a guest fails over when its agent stays blocked for a minute", () => {
  const [stop, start] = interruptions([{ atMs, kind: "agent-stall", host: 0, forMs: 200_000 }], false, [0]);
  expect(stop?.what).toBe("stops on h1");
  expect(stop?.afterMs).toBeGreaterThan(stuckMs - 1_000);
  expect(start?.what).toMatch(/runs on h[23]/);
  expect(start?.afterMs).toBeLessThan(stuckMs + 10_000);
});

const blocked = (protocol: "tcp" | "udp", forMs: number, fromMs = atMs): Fault => {
  return { atMs: fromMs, kind: "blocked", protocol, host: 0, direction: "both", forMs };
};

test.each(["tcp", "udp"] as const)("a guest keeps running while a firewall drops only %s", (protocol) => {
  expect(interruptions([blocked(protocol, 100_000)])).toEqual([]);
});

test("a guest fails over once the firewall drops both protocols", () => {
  const [stop, start] = interruptions([blocked("tcp", 100_000), blocked("udp", 60_000, atMs + 30_000)]);
  expect(stop?.afterMs).toBeGreaterThan(30_000);
  expect(start?.what).toMatch(/runs on h[23]/);
  expect(start?.afterMs).toBeLessThan(45_000);
});

test("a guest keeps running although an operator takes its host without TCP for dead", () => {
  const mistake: Fault = { atMs: atMs + 20_000, kind: "mistaken-confirm-dead", host: 0, on: 1 };
  expect(interruptions([blocked("tcp", 25_000), mistake])).toEqual([]);
});

test.each([0, 1])("a guest in gossip mode gets no second copy while host %i has lost only TCP", (host) => {
  const mode: Fault = { atMs: 10_000, kind: "mode", guest: 0, mode: "gossip" };
  const block: Fault = { atMs, kind: "blocked", protocol: "tcp", host, direction: "both", forMs: 60_000 };
  expect(interruptions([mode, block])).toEqual([]);
});
