import { expect, test } from "vitest";
import { encodeSubject } from "../../src/formats/orders.ts";
import type { OperatorCommand } from "../../src/index.ts";
import { SmallFleet, type SmallFleetInit } from "../support/small-fleet.ts";
import { promised } from "../support/small-machine.ts";

function settled(init: Partial<SmallFleetInit> = {}) {
  const fleet = new SmallFleet({ hosts: ["h1", "h2", "h3"], guests: [promised("g")], ...init });
  fleet.advance(12_000);
  const [owner = ""] = fleet.running("g");
  const runCommand = (host: string, command: OperatorCommand) => fleet.deliver(host, { kind: "operator", command });
  const prepare = (host: string) => runCommand(host, { kind: "restarting", forMs: 60_000, stamp: fleet.nowMs });
  const expectStillRunning = () => expect(fleet.running("g")).toEqual([owner]);
  return {
    fleet,
    owner,
    tell: runCommand,
    prepare,
    runsOn: expectStillRunning,
    others: [...fleet.machines.keys()].filter((host) => host !== owner),
    leaseMs: (host = owner) => fleet.view(host)?.leaseRemainingMs ?? 0,
    /** Sends SIGTERM to all these agents at the same time; each exits as soon as it may. */
    stop(...hosts: string[]) {
      for (const host of hosts) prepare(host);
      fleet.advanceUntil(() => {
        for (const host of hosts) if (fleet.view(host)?.preparesRestart !== true) fleet.stopAgent(host);
        return hosts.every((host) => fleet.view(host) === undefined);
      }, 6_000);
    },
  };
}

test("a restart of 30 s pauses nothing, leaves other hosts their ordinary lease, and is not listed as a hold", () => {
  const { fleet, owner, others, stop, runsOn: expectStillRunning, leaseMs } = settled();
  stop(owner);
  fleet.advance(30_000, expectStillRunning);
  for (const host of others) expect(leaseMs(host)).toBeLessThanOrEqual(4_000);
  expect(others.flatMap((host) => fleet.view(host)?.holds?.orders)).toEqual([]);
  fleet.startAgent(owner);
  fleet.advance(1_000, expectStillRunning);
  expect(leaseMs()).toBeLessThanOrEqual(4_000);
});

test("a guest in gossip mode gets no second copy during an agent restart, but does if the agent never returns", () => {
  const { fleet, owner, stop, runsOn: expectStillRunning } = settled({ guests: [promised("g", { mode: "gossip" })] });
  stop(owner);
  fleet.advance(30_000, expectStillRunning);
  fleet.startAgent(owner);
  fleet.advance(10_000, expectStillRunning);
  stop(owner);
  fleet.advanceUntil(() => fleet.running("g").some((host) => host !== owner), 70_000);
});

test.each([3_600_000, 10_000])("an agent restart does not change the end of an operator's hold of %i ms", (forMs) => {
  const { fleet, owner, tell: runCommand, stop, runsOn: expectStillRunning, leaseMs } = settled();
  runCommand(owner, { kind: "hold", subject: `host/${owner}`, forMs, stamp: 1 });
  const untilMs = fleet.nowMs + forMs;
  fleet.advance(2_000);
  stop(owner);
  fleet.advance(30_000, expectStillRunning);
  fleet.startAgent(owner);
  fleet.advance(3_000, expectStillRunning);
  const leftMs = untilMs - fleet.nowMs;
  expect(fleet.view(owner)?.holds?.orders.map(({ subject }) => subject)).toEqual(leftMs > 0 ? [`host/${owner}`] : []);
  expect(Math.abs(leaseMs() - Math.max(leftMs, 3_500))).toBeLessThan(1_000);
});

test("restarts of very many hosts do not displace an operator's hold", () => {
  const { fleet, owner, tell: runCommand } = settled();
  runCommand(owner, { kind: "hold", subject: "guest/g", forMs: 600_000, stamp: 1 });
  for (let n = 0; n < 70; n++)
    runCommand(owner, {
      kind: "hold",
      subject: encodeSubject({ kind: "restart", name: `x${n}` }),
      forMs: 60_000,
      stamp: 2,
    });
  fleet.advance(3_000);
  expect(fleet.view(owner)?.holds?.orders).toMatchObject([{ subject: "guest/g" }]);
});

test.each([
  ["the only voter", { hosts: ["h1"], witnesses: ["w"], voters: ["w"] }, []],
  ["a witness while a voter is off", { hosts: ["h1"], witnesses: ["w", "x"], voters: ["h1", "w", "x"] }, ["x"]],
])("the restart of %s pauses no guest of another host", (_, init, off) => {
  const { fleet, stop, runsOn: expectStillRunning, leaseMs } = settled(init);
  for (const host of off) fleet.powerOff(host);
  stop("w");
  fleet.advance(30_000, expectStillRunning);
  fleet.startAgent("w");
  fleet.advance(4_000, expectStillRunning);
  expect(leaseMs()).toBeLessThanOrEqual(4_000);
});

test("a non-voting host keeps its guest running when all voters restart at the same time", () => {
  const voters = ["w1", "w2", "w3"];
  const { fleet, stop, runsOn: expectStillRunning, leaseMs } = settled({ hosts: ["h1"], witnesses: voters, voters });
  stop(...voters);
  for (const host of voters) {
    fleet.advance(10_000, expectStillRunning);
    fleet.startAgent(host);
  }
  fleet.advance(4_000, expectStillRunning);
  expect(leaseMs()).toBeLessThanOrEqual(4_000);
});

test("an agent restart without a quorum gets no long lease, so the guest pauses and fails over as usual", () => {
  const { fleet, owner, others, prepare } = settled();
  fleet.machine(owner).isPartitioned = true;
  prepare(owner);
  fleet.advanceUntil(() => fleet.state(owner, "g") === "paused", 4_500);
  fleet.advanceUntil(() => others.includes(fleet.running("g")[0] ?? ""), 4_000);
});

test("an agent that has lost its lease exits without waiting", () => {
  const { fleet, owner, prepare } = settled();
  fleet.machine(owner).isPartitioned = true;
  fleet.advance(5_000);
  prepare(owner);
  expect(fleet.view(owner)?.preparesRestart).toBeUndefined();
});

test("a host without guests takes no long lease, so it can reboot at once", () => {
  const { fleet, others, stop, leaseMs } = settled();
  const [empty = ""] = others;
  stop(empty);
  fleet.powerOff(empty);
  fleet.powerOn(empty);
  fleet.advanceUntil(() => leaseMs(empty) > 0, 8_000);
});

test("a voter change waits for an agent restart, and then completes", () => {
  const { fleet, owner, others, tell: runCommand, stop, runsOn: expectStillRunning } = settled();
  const [other = ""] = others;
  stop(owner);
  runCommand(other, { kind: "change-voters", voters: [{ voter: `disk-${other}`, host: other }] });
  fleet.advance(20_000, expectStillRunning);
  expect(fleet.view(other)?.config.number).toBe(1);
  fleet.startAgent(owner);
  fleet.advance(5_000, expectStillRunning);
  expect(fleet.view(owner)?.config.number).toBe(2);
});
