/** The version of a guest's state record in its register (protocol, step 16). */

import { describe, expect, test } from "vitest";
import { unfencedAfter } from "../src/claimant/unfenced.ts";
import { encodeRunId, type Run } from "../src/formats/run-id.ts";
import {
  formerNameIn,
  isRecordCurrent,
  nextStateVersion,
  type StateVersion,
  versionAfterRename,
  versionUnder,
} from "../src/index.ts";
import { productionRules } from "../src/rules/rules.ts";
import { SmallFleet } from "./support/small-fleet.ts";
import { promised } from "./support/small-machine.ts";

const version = { epoch: 3, serial: 7, host: "h1.example.org" };
const unfenced = [{ host: "h2", inc: 4 }];
const encode = (run: Partial<Run>) => encodeRunId({ run: { name: "h1/5/1", unfenced: [], ...run } });

test("a new state version is above all known ones, even under a claim with a lower epoch", () => {
  const next = nextStateVersion("h2", 1, version, undefined, { epoch: 2, serial: 9, host: "h3" });
  expect(next).toEqual({ epoch: 3, serial: 10, host: "h2" });
  expect([isRecordCurrent(next, version), isRecordCurrent(version, next)]).toEqual([true, false]);
  expect([isRecordCurrent(undefined, version), isRecordCurrent(undefined, undefined)]).toEqual([false, true]);
});

/** The hosts that release 500fbbe would fence for this `runId`, if none is confirmed dead or has reincarnated. */
function fencedByRelease(runId: string): string[] {
  const [, ...entries] = runId.split("\t");
  const hosts = entries.map((text) => {
    const cut = text.lastIndexOf("@");
    return { host: text.slice(0, cut), inc: Number(text.slice(cut + 1)) };
  });
  const confirmedOffInc = 0;
  return hosts.filter(({ inc }) => !(confirmedOffInc >= inc)).map(({ host }) => host);
}

test("a Berth version without state records does not mistake the state version for a host to fence", () => {
  expect(fencedByRelease(encode({ version: { ...version, host: "odd@9" } }))).toEqual([]);
  expect(fencedByRelease(encode({ unfenced, version }))).toEqual(["h2"]);
});

test("the longest runId stays within the 512 characters that released agents accept", () => {
  const max = Number.MAX_SAFE_INTEGER;
  const self = "s".repeat(128);
  const longest = nextStateVersion(self, max, { epoch: max, serial: max - 1, host: self });
  const before = {
    owner: "a".repeat(128),
    inc: max,
    epoch: 1,
    run: { name: "", unfenced: [{ host: "b".repeat(92), inc: max }] },
  };
  const hosts = unfencedAfter(before, self, productionRules) ?? [];
  expect(encode({ name: "", unfenced: hosts })).toHaveLength(256);
  expect(encode({ name: `${self}/${max}/${max}`, unfenced: hosts, version: longest }).length).toBeLessThanOrEqual(512);
});

/** Returns a fleet whose owner has just started its guest paused, while ACCEPT messages to other hosts are dropped. */
function startedPaused() {
  const fleet = new SmallFleet({ hosts: ["h1", "h2", "h3"], guests: [promised("g")] });
  const starting = () => [...fleet.machines.values()].find(({ actions }) => actions.includes("start-paused g"))?.name;
  fleet.advanceUntil(() => starting() !== undefined, 10_000);
  fleet.drop = (_from, _to, { kind }) => kind === "accept";
  const owner = starting() ?? "";
  return { fleet, owner, recorded: nextStateVersion(owner, 1), view: () => fleet.machine(owner).agent?.guest("g") };
}

test("a guest that was started on other data stays paused until a majority has the version, also across a restart of its agent", () => {
  const { fleet, owner, recorded, view } = startedPaused();
  fleet.deliver(owner, { kind: "recorded", guest: "g", version: recorded, blocksResume: true });
  fleet.advance(1_000);
  fleet.stopAgent(owner);
  fleet.startAgent(owner);
  fleet.advance(5_000);
  expect(fleet.state(owner, "g")).toBe("paused");
  expect(view()).toMatchObject({
    reason: "paused until a quorum has recorded its disks",
    record: { isPending: true },
  });
  fleet.drop = () => false;
  fleet.advanceUntil(() => fleet.state(owner, "g") === "running", 5_000);
  expect(view()?.record).toEqual({ version: recorded, isPending: false });
});

test("a restarted agent is asked for a state record if its claim has none", () => {
  const { fleet, owner, recorded, view } = startedPaused();
  expect(view()?.needsRecord).toBeUndefined();
  fleet.stopAgent(owner);
  fleet.advance(500);
  fleet.startAgent(owner);
  expect(view()?.needsRecord).toBe(true);
  fleet.deliver(owner, { kind: "recorded", guest: "g", version: recorded });
  expect(view()?.needsRecord).toBeUndefined();
});

test("the next owner's start requires the recorded state version", () => {
  const { fleet, owner, recorded } = startedPaused();
  fleet.drop = () => false;
  fleet.deliver(owner, { kind: "recorded", guest: "g", version: recorded });
  fleet.advance(6_000);
  fleet.powerOff(owner);
  const start = () =>
    [...fleet.machines.keys()].map((host) => fleet.lastAction(host)).find((action) => action?.kind === "start-paused");
  fleet.advanceUntil(() => start() !== undefined, 15_000);
  expect(start()).toMatchObject({ requires: recorded });
});

/** Whether the owner resends its claim within two minutes of recording a version that one voter may have missed. */
function repeatsClaim(isOneVoterPartitioned: boolean): boolean {
  const { fleet, owner, recorded, view } = startedPaused();
  const other = [...fleet.machines.keys()].find((host) => host !== owner);
  fleet.drop = (_from, to, { kind }) => isOneVoterPartitioned && to === other && kind === "accept";
  fleet.deliver(owner, { kind: "recorded", guest: "g", version: recorded });
  fleet.advance(2_000);
  expect(view()?.record).toEqual({ version: recorded, isPending: false });
  let isRepeated = false;
  fleet.drop = (from, _to, { kind }) => {
    isRepeated ||= from === owner && kind === "accept";
    return false;
  };
  fleet.advance(120_000);
  return isRepeated;
}

test("a version that all voters have accepted is not sent again within minutes, even though a majority sufficed", () => {
  expect(repeatsClaim(false)).toBe(false);
});

test("a version that one voter has missed is sent again", () => {
  expect(repeatsClaim(true)).toBe(true);
});

describe("the version of a former name", () => {
  const underOld = versionUnder("old", version);
  const higher = { epoch: 9, serial: 2, host: "h2" };

  test("is met by any record that has reached it, for a release that knows no former names", () => {
    expect([isRecordCurrent(version, underOld), isRecordCurrent({ ...version, serial: 6 }, underOld)]).toEqual([
      true,
      false,
    ]);
    expect(isRecordCurrent(higher, versionAfterRename(higher, underOld))).toBe(true);
  });

  test.each<[string, StateVersion, boolean]>([
    ["a name without a version", versionAfterRename(undefined, underOld), false],
    ["a name with a lower version", versionAfterRename({ ...version, epoch: 2 }, underOld), false],
    ["a name with a higher version", versionAfterRename(higher, underOld), true],
    ["a name that awaits another rename", versionAfterRename(versionUnder("x", higher), underOld), false],
    ["two names in a row", versionUnder("second", versionAfterRename(higher, underOld)), false],
  ])("can be read back after a rename to %s", (_, required, alsoOwn) => {
    expect(formerNameIn(required)).toMatchObject({ name: "old", version: { epoch: 3, serial: 7 }, alsoOwn });
  });

  test("matches its name alone, unless that was truncated", () => {
    const long = "n".repeat(60);
    const matches = (name: string, other: string) => formerNameIn(versionUnder(name, version))?.matches(other);
    expect([matches("old", "old"), matches("old", "older"), matches(long, long)]).toEqual([true, false, true]);
    expect(formerNameIn(version)).toBeUndefined();
  });

  /** Runs each guest in turn on h1, records it with this serial, and returns what the last claim requires. */
  function required(...runs: readonly (readonly [name: string, uuid: string, serial?: number])[]) {
    const fleet = new SmallFleet({ hosts: ["h1"] });
    const view = (name: string) => fleet.machine("h1").agent?.guest(name);
    for (const [name, uuid, serial] of runs) {
      fleet.setPolicy([promised(name, { uuid })]);
      fleet.advanceUntil(() => fleet.running(name).length === 1, 20_000);
      if (serial === undefined) return view(name)?.record?.version;
      const recorded = { epoch: view(name)?.claim?.epoch ?? 0, serial, host: "h1" };
      fleet.deliver("h1", { kind: "recorded", guest: name, version: recorded });
      fleet.setPolicy([promised(name, { uuid, wanted: "down" })]);
      fleet.advanceUntil(() => view(name)?.claim?.owner === null, 20_000);
    }
    return undefined;
  }

  test("is required by the first claim under the new name", () => {
    expect(required(["old", "a", 4], ["new", "a"])).toEqual({ epoch: 1, serial: 4, host: "/old" });
  });

  test("is that of the name's next guest, if one has run since", () => {
    expect(required(["old", "a", 4], ["old", "b", 5], ["new", "a"])).toEqual({ epoch: 3, serial: 5, host: "/old" });
  });

  test("is required beside the higher version of the new name's earlier guest", () => {
    const both = required(["old", "a", 4], ["new", "b", 5], ["new", "a"]);
    expect(both).toEqual({ epoch: 1, serial: 5, host: "//1.4/old" });
  });
});
