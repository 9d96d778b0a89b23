import { expect, test } from "vitest";
import { claimEpoch } from "../../src/claimant/claim-epoch.ts";
import {
  applyRecord,
  epochFloor,
  type FleetAge,
  type HostId,
  isFirstEpoch,
  numberAfterReset,
} from "../../src/index.ts";
import { SmallFleet } from "../support/small-fleet.ts";
import { promised } from "../support/small-machine.ts";

const hosts = ["h1", "h2", "h3", "h4", "h5"];
const voters = (names: readonly HostId[]) => names.map((host) => ({ voter: `disk-${host}`, host }));
const today = { memberList: 3, wallClockMs: Date.UTC(2027, 0, 3) };

/** The voters are on h1 to h3, and h4 and h5 have empty voter disks. */
function newFleet(): SmallFleet {
  const fleet = new SmallFleet({ hosts, guests: [] });
  for (const host of ["h4", "h5"]) {
    applyRecord(fleet.machine(host).store, { kind: "voter-disk", value: { voter: `disk-${host}` } });
    fleet.stopAgent(host);
    fleet.startAgent(host);
  }
  fleet.advance(6_000);
  return fleet;
}

/** Lets only `host` run the guest, and returns the epoch of its claim. */
function runOn(fleet: SmallFleet, host: HostId): number {
  for (const each of hosts) {
    const isHere = each === host;
    fleet.setPolicy([{ ...promised("g"), placementKey: host, classMatch: isHere, eligible: isHere }], each);
  }
  fleet.advanceUntil(() => fleet.running("g").join() === host, 90_000);
  fleet.advance(3_000);
  return viewOn(fleet, host)?.claim?.epoch ?? 0;
}

function reset(fleet: SmallFleet, host: HostId, deadHosts: readonly HostId[], age?: FleetAge): void {
  for (const dead of deadHosts) fleet.powerOff(dead);
  fleet.advance(10_000);
  const command = { voters: voters([host]), deadHosts, operator: "ada", reason: "flood", ...(age && { age }) };
  fleet.deliver(host, { kind: "operator", command: { kind: "reset-quorum", ...command } });
}

/** Keeps the voter on h1 from storing any further claim. */
function starveH1(fleet: SmallFleet): void {
  fleet.drop = (_from, to, { kind }) => to === "h1" && kind === "accept";
}

const viewOn = (fleet: SmallFleet, host: HostId) => fleet.machine(host).agent?.guest("g");

test("a claim after a reset outranks claims that the survivor never saw, also on a lost host that returns", () => {
  const fleet = newFleet();
  runOn(fleet, "h2");
  fleet.machine("h1").isPartitioned = true;
  const lostEpoch = ["h3", "h4", "h3"].map((host) => runOn(fleet, host)).at(-1) ?? 0;
  for (const host of hosts.slice(1)) fleet.powerOff(host);
  fleet.machine("h1").isPartitioned = false;
  reset(fleet, "h1", hosts.slice(1));
  const epoch = runOn(fleet, "h1");
  expect(epoch).toBeGreaterThan(lostEpoch);
  fleet.powerOn("h3");
  fleet.advance(20_000);
  for (const host of ["h1", "h3"]) expect(viewOn(fleet, host)?.claim, host).toMatchObject({ owner: "h1", epoch });
});

test("a fleet that is reset without any register ranks its claims above those of the lost fleet", () => {
  const fleet = newFleet();
  fleet.powerOff("h5");
  fleet.setPolicy([{ ...promised("g"), hasNoEarlierCopy: true }]);
  fleet.advanceUntil(() => fleet.running("g").length === 1, 30_000);
  for (const host of hosts.slice(0, 4)) fleet.powerOff(host);
  fleet.powerOn("h5");
  reset(fleet, "h5", hosts.slice(0, 4), today);
  expect(runOn(fleet, "h5")).toBe(epochFloor({ number: numberAfterReset(1, today) }) + 1);
});

test("the first claim of a guest still outranks the lost ones after a later voter change", () => {
  const fleet = newFleet();
  reset(fleet, "h1", ["h2", "h3"]);
  fleet.advance(20_000);
  fleet.deliver("h1", { kind: "operator", command: { kind: "change-voters", voters: voters(["h1", "h4", "h5"]) } });
  fleet.advance(20_000);
  expect(fleet.view("h4")?.config.reset).toBeUndefined();
  const epoch = runOn(fleet, "h4");
  expect(epoch).toBeGreaterThan(1_000_000);
  expect(isFirstEpoch(epoch)).toBe(true);
  expect(isFirstEpoch(runOn(fleet, "h5"))).toBe(false);
});

test("a claim is not a first one if only gossip has shown an earlier claim", () => {
  const fleet = newFleet();
  starveH1(fleet);
  runOn(fleet, "h3");
  reset(fleet, "h1", ["h2", "h3"]);
  expect(isFirstEpoch(runOn(fleet, "h1"))).toBe(false);
});

test("a claim after a reset requires a record of a lost run that its owner had reported", () => {
  const fleet = newFleet();
  const version = { epoch: runOn(fleet, "h2"), serial: 1, host: "h2" };
  fleet.deliver("h2", { kind: "recorded", guest: "g", version });
  fleet.advance(2_000);
  starveH1(fleet);
  const lostEpoch = runOn(fleet, "h3");
  reset(fleet, "h1", ["h2", "h3"]);
  runOn(fleet, "h1");
  expect(viewOn(fleet, "h1")?.record?.version).toEqual({ epoch: lostEpoch, serial: 0, host: "h3" });
});

test("a second reset on a voter of the first configuration fences the incarnations that the first reset began", () => {
  const fleet = new SmallFleet({ hosts, voters: hosts, guests: [] });
  fleet.advance(6_000);
  reset(fleet, "h1", ["h4", "h5"]);
  const [first, inc = 0] = [runOn(fleet, "h3"), fleet.view("h3")?.inc];
  reset(fleet, "h2", ["h1", "h4", "h5"]);
  expect(runOn(fleet, "h2")).toBeGreaterThan(first);
  expect(fleet.view("h3")?.inc).toBeGreaterThan(inc);
});

test("a reset outranks an earlier one that its host has never heard of", () => {
  const fleet = newFleet();
  runOn(fleet, "h2");
  reset(fleet, "h1", ["h2", "h3", "h4", "h5"], today);
  const first = runOn(fleet, "h1");
  fleet.powerOff("h1");
  fleet.powerOn("h2");
  reset(fleet, "h2", ["h1", "h3", "h4", "h5"], { ...today, wallClockMs: today.wallClockMs + 15 * 60_000 });
  const epoch = runOn(fleet, "h2");
  expect(epoch).toBeGreaterThan(first);
  fleet.powerOn("h1");
  fleet.advance(20_000);
  expect(viewOn(fleet, "h1")?.claim).toMatchObject({ owner: "h2", epoch });
});

test("a reset by a release that skips no numbers raises the epochs too", () => {
  expect(epochFloor({ number: 2, reset: { deadHosts: [], operator: "ada", reason: "flood" } })).toBe(2_000_000);
  expect(epochFloor({ number: 2 })).toBe(0);
});

test.each([0, Number.MAX_SAFE_INTEGER])("a clock at %i ms gives a higher number whose epochs stay exact", (ms) => {
  const number = numberAfterReset(80_000, { memberList: 1, wallClockMs: ms });
  expect(number).toBeGreaterThan(80_000);
  expect(Number.isSafeInteger(number * 2 ** 32)).toBe(true);
});

test("a guest's millionth change of ownership does not pass for its first claim", () => {
  const { rules, config } = newFleet();
  const membership = { config } as Parameters<typeof claimEpoch>[0]["membership"];
  expect(isFirstEpoch(claimEpoch({ rules, membership }, 1_000_000))).toBe(false);
});
