/** Guarded claims (protocol, step 27). The simulator's `guard-*` scenarios cover the reset itself. */
import { expect, test } from "vitest";
import { decodeRunId, encodeRunId, noRun } from "../../src/formats/run-id.ts";
import { type Guard, guardRules, type PromisedGuest, profiles } from "../../src/index.ts";
import { productionRules, type Rules } from "../../src/testing.ts";
import { SmallFleet } from "../support/small-fleet.ts";
import { promised } from "../support/small-machine.ts";

const hosts = ["h1", "h2", "h3", "h4"];

/** h1 claims `g`, which every host may then run. The other hosts vote. */
function site(guard: Guard | undefined, isArmed = true, change: Partial<PromisedGuest> = {}, weakened = {}) {
  const rules: Partial<Rules> = { guard: { ...productionRules.guard, ...weakened } };
  const fleet = new SmallFleet({ hosts, voters: hosts.slice(1), profile: profiles.lan, rules });
  const h1 = fleet.machine("h1");
  h1.guard = { ...(guard !== undefined && { guard }), isArmed };
  for (const host of hosts) fleet.setPolicy([promised("g", { ...change, eligible: host === "h1" })], host);
  fleet.advance(15_000);
  for (const host of hosts) fleet.setPolicy([promised("g", change)], host);
  fleet.advance(5_000);
  const stated = () => {
    const values = fleet.messages.flatMap(({ from, message }) =>
      from === "h1" && message.kind === "accept" ? message.values.filter(({ guest }) => guest === "g") : [],
    );
    return decodeRunId("g", values.at(-1)?.value.runId ?? "").run.guard;
  };
  const runsOn = () => hosts.filter((host) => fleet.machine(host).domains.get("g")?.state === "running");
  const failoverMs = () => {
    const fromMs = fleet.nowMs;
    fleet.powerOff("h1");
    while (runsOn().length === 0 && fleet.nowMs < fromMs + 60_000) fleet.advance(100);
    return runsOn().length === 0 ? Number.POSITIVE_INFINITY : fleet.nowMs - fromMs;
  };
  return { fleet, h1, stated, runsOn, failoverMs };
}

test("a guest stays paused until the watchdog device is armed", () => {
  const { fleet, h1, runsOn } = site(3_000, false);
  expect(h1.agent?.guest("g")?.reason).toBe("paused: the watchdog device is not armed yet");
  expect(runsOn()).toEqual([]);
  h1.guard = { guard: 3_000, isArmed: true };
  fleet.advance(2_000);
  expect(runsOn()).toEqual(["h1"]);
  expect(site(3_000, false, {}, { mayExecute: () => true }).runsOn()).toEqual(["h1"]);
});

test("a guest that cannot start paused is not started until the device is armed", () => {
  expect(site(3_000, false, { startsRunning: true }).h1.domains.size).toBe(0);
});

test("an owner rewrites its claim when its guard changes, and its guest keeps running", () => {
  const { fleet, h1, stated } = site(undefined);
  h1.actions.length = 0;
  for (const guard of [3_000, "unguarded", 12_000, undefined] as const) {
    h1.guard = { ...(guard !== undefined && { guard }), isArmed: true };
    fleet.advance(2_000);
    expect(stated()).toBe(guard);
  }
  expect(h1.actions).toEqual([]);
});

test("a successor waits for the part of the timeout that the profile lacks, and no longer", () => {
  const plainMs = site(undefined).failoverMs();
  expect(site(1_000).failoverMs()).toBe(plainMs);
  expect(site(3_000).failoverMs() - plainMs).toBeCloseTo(2_000, -3);
  expect(site(9_000).failoverMs() - plainMs).toBeCloseTo(8_000, -3);
});

test("an unguarded claim passes on once its host is back, although the guest may no longer run there", () => {
  const { fleet, failoverMs, runsOn } = site("unguarded");
  expect(failoverMs()).toBe(Number.POSITIVE_INFINITY);
  expect(fleet.machine("h2").agent?.guest("g")).toMatchObject({ reasonCode: "OWNER_UNGUARDED" });
  fleet.setPolicy([promised("g", { eligible: false })], "h1");
  fleet.powerOn("h1");
  fleet.advance(30_000);
  expect(runsOn()).toEqual([expect.stringMatching(/h[234]/)]);
});

test("another name does not take the disk of an unguarded host's guest", () => {
  const { fleet, failoverMs } = site("unguarded", true, { disks: ["disk"] });
  failoverMs();
  const renamed = [promised("other", { disks: ["disk"], hasNoEarlierCopy: true })];
  for (const host of hosts.slice(1)) fleet.setPolicy(renamed, host);
  const copies = () => hosts.filter((host) => fleet.machine(host).domains.has("other"));
  fleet.advance(60_000);
  expect(copies()).toEqual([]);
  fleet.deliver("h2", { kind: "operator", command: { kind: "confirm-dead", host: "h1", operator: "root" } });
  fleet.advance(20_000);
  expect(copies()).toHaveLength(1);
});

test("an unguarded host keeps its guest and its memory if the power fence lists only other hosts", () => {
  const { fleet, h1, runsOn } = site("unguarded", true, { diskFence: "command", powerFenced: ["h2", "h3"] });
  h1.actions.length = 0;
  h1.isPartitioned = true;
  fleet.advance(20_000);
  h1.isPartitioned = false;
  fleet.advance(10_000);
  expect(runsOn()).toEqual(["h1"]);
  expect(h1.actions).not.toContain("start-paused g");
});

test("the manager of a cloud guest fails over from an unguarded host", () => {
  expect(site("unguarded", true, { isRemote: true }).failoverMs()).toBeLessThan(10_000);
});

test.each([
  [undefined, undefined, false, true],
  [3_000, 3_000, true, true],
  [3_000, 3_000, false, false],
  [3_000, 5_000, true, false],
  [5_000, 3_000, true, true],
  [undefined, 3_000, true, false],
  ["unguarded", 3_000, true, true],
  [3_000, "unguarded", false, false],
  ["unguarded", "unguarded", false, true],
] as const)("a claim that states %s on a host with %s (armed: %s) may execute: %s", (stated, actual, isArmed, may) => {
  expect(guardRules.mayExecute(stated, actual, isArmed)).toBe(may);
});

test("a guard and a pending power-off survive the register's encoding, and an unknown guard counts as none", () => {
  const run = {
    ...noRun,
    name: "h2/1/1",
    guard: 3_000,
    unfenced: [{ host: "h1", inc: 4, needsPowerOff: true as const }],
  };
  expect(encodeRunId({ run })).toBe("h2/1/1\th1@4\t~guard-1.3000@0\t~power-1.h1@0");
  expect(decodeRunId("g", encodeRunId({ run })).run).toEqual(run);
  expect(decodeRunId("g", "h2/1/1\t~guard-2.100@0").run.guard).toBe("unguarded");
});
