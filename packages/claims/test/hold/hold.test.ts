/** Covers what the simulator's scenarios omit: the hold orders themselves, and operator commands during a hold. */
import { expect, test } from "vitest";
import { Outbox } from "../../src/base/outbox.ts";
import { type HoldSubject, holdsMax } from "../../src/formats/hold-messages.ts";
import { HoldOrders } from "../../src/hold/hold-orders.ts";
import type { OperatorCommand } from "../../src/index.ts";
import { productionRules, type Rules } from "../../src/testing.ts";
import { SmallFleet } from "../support/small-fleet.ts";
import { promised } from "../support/small-machine.ts";

const hosts = ["h1", "h2", "h3"];

function held(forMs = 3_600_000) {
  const fleet = new SmallFleet({ hosts, guests: [promised("g")] });
  const runCommand = (host: string, command: OperatorCommand) => fleet.deliver(host, { kind: "operator", command });
  fleet.advance(10_000);
  runCommand("h1", { kind: "hold", subject: "fleet", forMs, stamp: 1 });
  fleet.advanceUntil(() => hosts.every((host) => fleet.view(host)?.holds?.isSettled === true), 1_500);
  const owner = fleet.running("g")[0] ?? "";
  return { fleet, tell: runCommand, owner, other: hosts.find((host) => host !== owner) ?? "" };
}

test("a hold that all hosts know of causes no further messages", () => {
  const { fleet, owner } = held();
  fleet.advance(3_000);
  fleet.messages = [];
  fleet.advance(130_000);
  expect(fleet.messages.filter(({ message }) => message.kind.startsWith("hold"))).toEqual([]);
  expect(fleet.view(owner)?.leaseRemainingMs).toBeGreaterThan(3_400_000);
});

test("a host that was off when a hold expired does not bring it back", () => {
  const { fleet, other } = held(120_000);
  fleet.powerOff(other);
  fleet.advance(130_000);
  fleet.powerOn(other);
  fleet.advance(3_000);
  expect(hosts.flatMap((host) => fleet.view(host)?.holds?.orders ?? [])).toEqual([]);
});

test("a held host gets a lease after a crash once confirm-dead has ended its old incarnation, even if run on that host", () => {
  const { fleet, tell: runCommand, owner } = held();
  fleet.powerOff(owner);
  fleet.powerOn(owner);
  fleet.advance(30_000);
  expect(fleet.running("g")).toEqual([]);
  runCommand(owner, { kind: "confirm-dead", host: owner, operator: "ops" });
  fleet.advanceUntil(
    () => fleet.running("g").length === 1 && (fleet.view(owner)?.leaseRemainingMs ?? 0) > 60_000,
    10_000,
  );
});

test("a drain waits for the end of the hold", () => {
  const { fleet, tell: runCommand, owner } = held(60_000);
  runCommand(owner, { kind: "drain" });
  fleet.advance(55_000);
  expect(fleet.running("g")).toEqual([owner]);
  fleet.advanceUntil(() => fleet.running("g").some((host) => host !== owner), 10_000);
});

test("the quorum is not reset while a survivor may have a long lease", () => {
  const { fleet, tell: runCommand } = held();
  const reset = (deadHosts: string[]) => {
    runCommand("h1", {
      kind: "reset-quorum",
      voters: [{ voter: "disk-h1", host: "h1" }],
      deadHosts,
      operator: "ops",
      reason: "fire",
    });
    fleet.advance(1_000);
    return fleet.view("h1")?.config.number;
  };
  fleet.machine("h2").isPartitioned = true;
  fleet.powerOff("h3");
  runCommand("h1", { kind: "hold", subject: "fleet", forMs: 0, stamp: 2 });
  fleet.advance(1_000);
  expect(reset(["h3"])).toBe(1);
  fleet.powerOff("h2");
  expect(reset(["h2", "h3"])).toBe(1_001);
  fleet.advanceUntil(() => fleet.running("g").length === 1, 20_000);
});

/** h3 is off while a hold is ended, and while so many other holds end that nobody remembers it. */
function endedAndEvicted(rules: Partial<Rules> = {}) {
  const fleet = new SmallFleet({ hosts, rules, guests: [promised("g")] });
  const hold = (host: string, subject: HoldSubject, forMs: number, stamp = fleet.nowMs) => {
    fleet.deliver(host, { kind: "operator", command: { kind: "hold", subject, forMs, stamp } });
    fleet.advance(50);
  };
  fleet.advance(10_000);
  hold("h1", "guest/old", 3_600_000);
  hold("h1", "guest/kept", 3_600_000);
  fleet.advance(3_000);
  fleet.powerOff("h3");
  hold("h1", "guest/old", 0);
  for (let at = 0; at < holdsMax + 5; at += 1) hold("h1", `guest/other-${at}`, 0);
  fleet.advance(3_000);
  for (const host of ["h1", "h2"]) fleet.startAgent(host);
  fleet.powerOn("h3");
  fleet.advance(10_000);
  const inForce = () => hosts.map((host) => fleet.view(host)?.holds?.orders.map(({ subject }) => subject));
  return { fleet, hold, inForce };
}

test("a host that was off does not bring back a hold whose end the others have evicted", () => {
  expect(endedAndEvicted().inForce()).toEqual(hosts.map(() => ["guest/kept"]));
  expect(endedAndEvicted({ isEvictedHold: () => false }).inForce()[0]).toContain("guest/old");
});

test("a hold from a host with a slow clock is not mistaken for an evicted one", () => {
  const { fleet, hold, inForce } = endedAndEvicted();
  hold("h3", "guest/new", 60_000, 1);
  fleet.advance(3_000);
  expect(inForce()).toEqual(hosts.map(() => ["guest/new", "guest/kept"]));
});

test("a voter reports an unknown hold as ended only if its serial is at most the highest evicted one", () => {
  const now = { bootMs: 0, monoMs: 0 };
  const order = (name: string, serial: number, remainingMs = 1_000) =>
    ({ subject: `guest/${name}`, serial, remainingMs }) as const;
  const deps = { rules: productionRules, outbox: new Outbox({ rules: productionRules }) };
  const holds = new HoldOrders(deps, [{ kind: "holds", value: [order("known", 3)], evicted: 7 }], now);
  const received = [order("known", 3), order("at", 7), order("above", 8), order("ended", 5, 0)];
  expect(holds.endsOf(received)).toEqual([order("at", 7, 0)]);
  holds.merge(received, now);
  expect(holds.list(now)).toEqual([order("above", 8), order("known", 3)]);
});
