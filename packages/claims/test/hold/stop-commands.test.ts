/** A stop is a field of the guest's register. Each weakened rule shows that its test can fail. */

import { expect, test } from "vitest";
import { decodeRunId } from "../../src/formats/run-id.ts";
import type { HostId, PromisedGuest } from "../../src/index.ts";
import type { Rules } from "../../src/rules/rules.ts";
import { SmallFleet } from "../support/small-fleet.ts";
import { configuration, promised } from "../support/small-machine.ts";

const hosts = ["h1", "h2", "h3", "h4"];
/** Hold messages have room for 60 orders with names of this length. */
const names = (count: number) => Array.from({ length: count }, (_, n) => `other-${n}`.padEnd(250, "."));

/** `g` runs on `owner`, and may run on any host. h1 to h3 vote. */
function steady(owner: HostId, rules: Partial<Rules> = {}, others: readonly PromisedGuest[] = []) {
  const fleet = new SmallFleet({ hosts, rules, guests: [promised("g", { eligible: false }), ...others] });
  const policy = [promised("g", { staysOff: true }), ...others];
  fleet.setPolicy(policy, owner);
  fleet.advanceUntil(() => fleet.running("g").length === 1, 30_000);
  fleet.setPolicy(policy);
  fleet.advance(10_000);
  const send = (host: HostId, guest: string, end: { forMs?: number; stamp?: number }) =>
    fleet.deliver(host, { kind: "operator", command: { kind: "stop", guest, by: "ann", stamp: fleet.nowMs, ...end } });
  return {
    fleet,
    stop: (host: HostId, guest = "g", end = {}) => send(host, guest, end),
    start: (host: HostId, guest = "g", end = {}) => send(host, guest, { forMs: 0, ...end }),
    inRegister(host: HostId, guest = "g") {
      const record = fleet.machine(host).store.get(`voter-register/${guest}`);
      return record?.kind === "voter-register" ? decodeRunId(guest, record.value?.value?.runId ?? "").stop : undefined;
    },
    stoppedOn: (host: HostId) => fleet.view(host)?.stops?.filter(({ remainingMs }) => remainingMs !== 0) ?? [],
    /** Whether the guest runs throughout. */
    keepsRunning(ms: number) {
      let hasEnded = false;
      fleet.advance(ms, () => {
        hasEnded ||= fleet.running("g").length !== 1;
      });
      return !hasEnded;
    },
  };
}

function survivesFailedStop(rules: Partial<Rules>): boolean {
  const { fleet, stop, keepsRunning } = steady("h1", rules);
  fleet.machine("h1").isPartitioned = true;
  stop("h1");
  fleet.advanceUntil(() => fleet.running("g").some((host) => host !== "h1"), 40_000);
  fleet.machine("h1").isPartitioned = false;
  return keepsRunning(20_000);
}

test("a stop that failed for lack of quorum does not take effect when its host returns", () => {
  expect(survivesFailedStop({})).toBe(true);
  expect(survivesFailedStop({ awaitsStopBallot: () => false })).toBe(false);
});

test("a command is listed as unconfirmed, and is given up after 4 s even if the voters return", () => {
  const { fleet, stop, keepsRunning } = steady("h1");
  fleet.drop = (from, _to, { kind }) => from === "h4" && kind === "prepare";
  stop("h4");
  fleet.advance(3_990);
  expect(fleet.view("h4")?.stops).toMatchObject([{ guest: "g", isConfirmed: false }]);
  fleet.advance(10);
  expect(fleet.view("h4")?.stops).toBeUndefined();
  fleet.drop = () => false;
  expect(keepsRunning(10_000)).toBe(true);
});

test.each([true, false])(
  "a stop that only one voter accepted takes effect later unless a start clears it: %s",
  (starts) => {
    const { fleet, stop, start, inRegister } = steady("h4");
    fleet.drop = (_from, _to, { kind }) => kind === "accept";
    stop("h1");
    fleet.advance(5_000);
    expect([inRegister("h1")?.by, inRegister("h2")]).toEqual(["ann", undefined]);
    fleet.drop = () => false;
    if (starts) start("h2");
    fleet.advance(1_000);
    for (const host of ["h3", "h4"]) fleet.powerOff(host);
    fleet.advance(40_000);
    expect(fleet.running("g")).toHaveLength(Number(starts));
  },
);

/** The voters accept a stop of 3 s, but h4, which asked for it, hears of no reply. */
function survivesOutdatedStop(rules: Partial<Rules>): boolean {
  const { fleet, stop, inRegister, keepsRunning } = steady("h1", rules);
  fleet.drop = (_from, to, { kind }) => to === "h4" && kind === "accept-reply";
  stop("h4", "g", { forMs: 3_000 });
  fleet.advance(5_000);
  expect(inRegister("h2")?.remainingMs).toBe(3_000);
  fleet.drop = () => false;
  fleet.stopAgent("h1");
  fleet.startAgent("h1");
  return keepsRunning(90_000);
}

test("an unconfirmed timed stop does not shut the guest down after its time is over", () => {
  expect(survivesOutdatedStop({})).toBe(true);
  expect(survivesOutdatedStop({ dropsUnknownStop: () => false })).toBe(false);
});

test("a confirmed timed stop reaches an owner that has dropped it from the register", () => {
  const { fleet, stop, inRegister } = steady("h4");
  fleet.drop = (_from, to, { kind }) => to === "h4" && kind.startsWith("hold");
  stop("h1", "g", { forMs: 600_000 });
  fleet.advance(1_000);
  fleet.stopAgent("h4");
  fleet.startAgent("h4");
  fleet.advanceUntil(() => inRegister("h2") === undefined, 90_000);
  fleet.drop = () => false;
  fleet.advanceUntil(() => fleet.running("g").length === 0, 10_000);
  fleet.advance(30_000);
  expect([fleet.running("g"), inRegister("h2")?.by]).toEqual([[], "ann"]);
});

test("a guest's own shutdown that reached no quorum does not end its run after a failover", () => {
  const { fleet, keepsRunning } = steady("h1");
  fleet.machine("h1").isPartitioned = true;
  fleet.machine("h1").domains.delete("g");
  fleet.deliver("h1", { kind: "observed", guests: [{ guest: "g", uuid: "uuid-g", state: "off", cause: "shutdown" }] });
  fleet.advanceUntil(() => fleet.running("g").length === 1, 40_000);
  fleet.machine("h1").isPartitioned = false;
  expect(keepsRunning(20_000)).toBe(true);
});

test("a repeated release does not bring back the stop of a guest that shut itself down", () => {
  const { fleet, start, inRegister } = steady("h4");
  fleet.drop = (_from, to, { kind }) => to === "h4" && kind === "accept-reply";
  for (const host of ["h1", "h2", "h3"]) fleet.setPolicy([promised("g", { eligible: false })], host);
  fleet.machine("h4").domains.delete("g");
  fleet.deliver("h4", { kind: "observed", guests: [{ guest: "g", uuid: "uuid-g", state: "off", cause: "shutdown" }] });
  fleet.advanceUntil(() => inRegister("h2")?.by === "the guest itself", 5_000);
  fleet.stopAgent("h4");
  start("h1");
  fleet.advance(1_000);
  fleet.drop = () => false;
  fleet.startAgent("h4");
  fleet.advanceUntil(() => fleet.running("g").length === 1, 30_000);
});

/** No copy of the stop is left: only h4 learned of it, and it has died. */
function startsDespiteRegister(rules: Partial<Rules>, changesVoters = false): boolean {
  const { fleet, stop } = steady("h4", rules);
  fleet.drop = (_from, _to, { kind }) => kind.startsWith("hold");
  stop("h4");
  fleet.advance(100);
  fleet.powerOff("h4");
  if (changesVoters)
    fleet.deliver("h1", { kind: "operator", command: { kind: "change-voters", voters: configuration(["h1"]).voters } });
  fleet.advance(60_000);
  expect(fleet.view("h2")?.config.number).toBe(changesVoters ? 2 : 1);
  return hosts.slice(0, 3).some((host) => fleet.machine(host).actions.includes("start-paused g"));
}

test("a host that learns of a stop with its claim starts nothing, also under new voters", () => {
  expect([startsDespiteRegister({}), startsDespiteRegister({}, true)]).toEqual([false, false]);
  expect(startsDespiteRegister({ inheritedStop: () => undefined })).toBe(true);
});

/** h4 has a slow clock and has not heard of the stop. */
function startsWithSlowClock(rules: Partial<Rules>): boolean {
  const { fleet, stop, start } = steady("h1", rules);
  fleet.drop = (_from, to, { kind }) => to === "h4" && kind === "hold-reply";
  stop("h1");
  fleet.advance(3_000);
  start("h4", "g", { stamp: 1 });
  fleet.advance(20_000);
  return fleet.running("g").length === 1;
}

test("a start outranks the stop in the register, even from a host that does not know of it", () => {
  expect(startsWithSlowClock({})).toBe(true);
  expect(startsWithSlowClock({ nextStopSerial: (wanted) => wanted })).toBe(false);
});

test("a stop and its lift are confirmed while the register names a fenced owner", () => {
  const { fleet, stop, start, inRegister } = steady("h4");
  fleet.setPolicy([promised("g", { eligible: false })]);
  fleet.powerOff("h4");
  fleet.deliver("h1", { kind: "operator", command: { kind: "confirm-dead", host: "h4", operator: "ann" } });
  fleet.advance(20_000);
  stop("h2");
  fleet.advance(100);
  expect(fleet.view("h2")?.stops).toMatchObject([{ isConfirmed: true }]);
  fleet.setPolicy([promised("g")]);
  fleet.advance(20_000);
  expect(fleet.running("g")).toEqual([]);
  start("h3");
  fleet.advanceUntil(() => fleet.running("g").length === 1, 20_000);
  expect(inRegister("h1")?.remainingMs).toBe(0);
});

function storesStopOfFencedOwner(rules: Partial<Rules>): boolean {
  const { fleet, stop, inRegister } = steady("h4", rules);
  fleet.setPolicy([promised("g", { eligible: false })]);
  fleet.powerOff("h4");
  fleet.deliver("h1", { kind: "operator", command: { kind: "confirm-dead", host: "h4", operator: "ann" } });
  fleet.advance(20_000);
  stop("h2");
  fleet.advance(100);
  return ["h1", "h2", "h3"].every((voter) => inRegister(voter)?.by === "ann");
}

test("a stop is in the register before the claim that replaces a fenced owner", () => {
  expect(storesStopOfFencedOwner({})).toBe(true);
  expect(storesStopOfFencedOwner({ storesOrderOfFenced: () => false })).toBe(false);
});

test("a later command replaces one that is still open, and a refused ballot is repeated", () => {
  const { fleet, stop, start, keepsRunning } = steady("h1");
  stop("h4", "g", { stamp: 50 });
  start("h4", "g", { stamp: 1 });
  expect(keepsRunning(100)).toBe(true);
  expect(fleet.view("h4")?.stops).toMatchObject([{ serial: 51, remainingMs: 0, isConfirmed: true }]);
  for (const host of ["h1", "h1", "h1", "h2"]) {
    start(host);
    fleet.advance(100);
    expect(fleet.view(host)?.stops).toMatchObject([{ serial: fleet.nowMs - 100, isConfirmed: true }]);
  }
});

test("a timed stop ends although the host that ordered it is gone", () => {
  const { fleet, stop, inRegister } = steady("h1");
  stop("h4", "g", { forMs: 20_000 });
  fleet.advance(3_000);
  fleet.powerOff("h4");
  expect(fleet.advanceUntil(() => fleet.running("g").length === 1, 25_000)).toBeGreaterThan(17_000);
  expect(inRegister("h2")?.remainingMs).toBe(0);
});

test("a returning host does not bring back a lifted stop, however many others were lifted since", () => {
  const { fleet, stop, start, keepsRunning, stoppedOn } = steady("h1");
  stop("h1");
  fleet.advance(5_000);
  fleet.powerOff("h3");
  start("h1");
  fleet.advanceUntil(() => fleet.running("g").length === 1, 20_000);
  for (const guest of names(70)) start("h2", guest);
  fleet.advance(2_000);
  fleet.powerOn("h3");
  expect(keepsRunning(20_000)).toBe(true);
  expect(hosts.flatMap(stoppedOn)).toEqual([]);
});

test("any number of stops and lifts reaches every host, also one that was off, and then causes no messages", () => {
  const guests = names(70);
  const others = guests.map((guest) => promised(guest, { memoryKib: 1 }));
  const { fleet, stop, start, stoppedOn } = steady("h1", {}, others);
  const running = () => guests.flatMap((guest) => fleet.running(guest));
  fleet.powerOff("h4");
  for (const guest of guests) stop("h2", guest);
  fleet.advance(500);
  expect(stoppedOn("h2").filter(({ isConfirmed }) => isConfirmed)).toHaveLength(guests.length);
  fleet.advance(5_000);
  expect(running()).toEqual([]);
  for (const host of ["h1", "h2", "h3"]) fleet.startAgent(host);
  fleet.powerOn("h4");
  fleet.advance(20_000);
  expect([running(), hosts.map((host) => stoppedOn(host).length)]).toEqual([[], [70, 70, 70, 70]]);

  fleet.powerOff("h4");
  for (const guest of guests) start("h3", guest);
  fleet.advanceUntil(() => running().length === guests.length, 60_000);
  fleet.powerOn("h4");
  fleet.advance(20_000);
  expect([running().length, hosts.flatMap(stoppedOn)]).toEqual([70, []]);
  fleet.messages = [];
  fleet.advance(10_000);
  expect(fleet.messages.filter(({ message }) => message.kind.startsWith("hold"))).toEqual([]);
}, 60_000);

test("a stop that one voter rejects does not wait for another that is down", () => {
  const { fleet, stop, start, inRegister } = steady("h4");
  start("h1");
  fleet.advance(1_000);
  fleet.powerOff("h3");
  const ballot = { n: 1_000, host: "h4", life: 1 };
  const message = { kind: "prepare", fleet: "f", cfg: 1, life: 1, ballot, guests: ["g"] } as const;
  fleet.deliver("h2", { kind: "message", from: "h4", message });
  stop("h1");
  fleet.advance(100);
  expect(inRegister("h2")).toEqual({ guest: "g", by: "ann", serial: expect.any(Number) });
});

test("a state version that is recorded during a command's ballot reaches the voters right after it", () => {
  const { fleet, start } = steady("h4");
  start("h4");
  fleet.advance(2);
  fleet.deliver("h4", { kind: "recorded", guest: "g", version: { epoch: 1, serial: 2, host: "h4" } });
  fleet.advance(60);
  expect(fleet.machine("h4").agent?.guest("g")?.record).toMatchObject({ version: { serial: 2 }, isPending: false });
});

test("a command's ballot begins immediately, and the command times out on time even if no other timer is due", () => {
  const { fleet, stop } = steady("h1");
  fleet.advance(137);
  fleet.drop = (from, _to, { kind }) => from === "h4" && kind === "prepare";
  fleet.messages = [];
  stop("h4");
  expect(fleet.messages.map(({ message }) => message.kind)).toContain("prepare");
  fleet.advance(4_000);
  expect(fleet.view("h4")?.stops).toBeUndefined();
});
