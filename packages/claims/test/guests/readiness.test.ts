import { describe, expect, test } from "vitest";
import type { OperatorCommand, PromisedGuest, StartObstacle, StateVersion } from "../../src/index.ts";
import { SmallFleet } from "../support/small-fleet.ts";
import { promised } from "../support/small-machine.ts";

const hosts = ["h1", "h2", "h3"];
const why = "there is no network device br0";

function settled(change: Partial<PromisedGuest> = {}, rules = {}) {
  const fleet = new SmallFleet({ hosts, guests: [promised("g", change)], rules });
  fleet.advanceUntil(() => fleet.running("g").length === 1, 10_000);
  fleet.advance(2_000);
  const [owner = ""] = fleet.running("g");
  const [a = "", b = ""] = hosts.filter((host) => host !== owner);
  const command = (command: OperatorCommand) => fleet.deliver(owner, { kind: "operator", command });
  return {
    fleet,
    owner,
    a,
    b,
    command,
    stops: () => fleet.machine(owner).actions.filter((action) => action === "shutdown g"),
  };
}

function report(fleet: SmallFleet, host: string, obstacle?: Partial<StartObstacle>): void {
  const obstacles = obstacle === undefined ? [] : [{ guest: "g", why, ...obstacle }];
  for (const to of hosts) fleet.deliver(to, { kind: "readiness", host, obstacles });
}

test("a drain hands the guest to the one host that is ready", () => {
  for (const index of [0, 1]) {
    const { fleet, a, b, command } = settled();
    const [unfit = "", ready] = index === 0 ? [a, b] : [b, a];
    report(fleet, unfit, {});
    command({ kind: "drain" });
    fleet.advance(4_000);
    expect(fleet.running("g")).toEqual([ready]);
  }
});

test.each(["quorum", "gossip"] as const)("a drain in %s mode stops the guest only once a host is ready", (mode) => {
  const { fleet, owner, a, b, command, stops } = settled({ mode });
  for (const host of [a, b]) report(fleet, host, {});
  command({ kind: "drain" });
  fleet.advance(8_000);
  expect([fleet.running("g"), stops()]).toEqual([[owner], []]);
  report(fleet, b);
  fleet.advance(5_000);
  expect(fleet.running("g")).toEqual([b]);
});

test("a drain leaves the guest off if the readiness check before a stop is removed", () => {
  const { fleet, a, b, command } = settled({}, { stopsDespite: () => true });
  for (const host of [a, b]) report(fleet, host, {});
  command({ kind: "drain" });
  fleet.advance(8_000);
  expect(fleet.running("g")).toEqual([]);
});

test.each<StartObstacle["kind"]>([undefined, "local-data", "unknown", "unchecked"])(
  "a release to a host with an obstacle (%s) is dropped, and the reason is logged",
  (kind) => {
    const { fleet, owner, a, command, stops } = settled({ movable: true });
    report(fleet, a, kind ? { kind } : {});
    command({ kind: "release", guest: "g", to: a });
    fleet.advance(1_000);
    expect(fleet.machine(owner).notes.at(-1)?.text).toBe(`g stays here: ${a} cannot start it: ${why}`);
    report(fleet, a);
    fleet.advance(3_000);
    expect(stops()).toEqual([]);
  },
);

test("a guest whose class stops holding stays while no other host is ready", () => {
  const { fleet, owner, a, b, stops } = settled();
  for (const host of [a, b]) report(fleet, host, {});
  fleet.setPolicy([promised("g", { classMatch: false, eligible: false })], owner);
  fleet.advance(5_000);
  expect(stops()).toEqual([]);
});

test("a host that lacks only local data is a destination for a live migration, and not for a restart", () => {
  for (const movable of [true, false]) {
    const { fleet, owner, a, b, command, stops } = settled({ movable });
    report(fleet, a, {});
    report(fleet, b, { kind: "local-data" });
    command({ kind: "drain" });
    fleet.advance(1_000);
    expect(stops()).toEqual([]);
    expect(fleet.lastAction(owner)).toMatchObject(movable ? { kind: "move", to: b } : { kind: "resume" });
  }
});

test("at a host's shutdown, a guest with local data is stopped cleanly, and later starts on that host again", () => {
  const { fleet, owner, a, b, command, stops } = settled({ movable: true });
  for (const host of [a, b]) report(fleet, host, { kind: "local-data" });
  command({ kind: "release", guest: "g", to: a, mayStrand: true });
  command({ kind: "drain" });
  fleet.advance(8_000);
  expect([fleet.running("g"), stops()]).toEqual([[], ["shutdown g"]]);
  command({ kind: "undrain" });
  fleet.advance(5_000);
  expect(fleet.running("g")).toEqual([owner]);
});

test("no host claims a guest, or fences its owner, before its first readiness check of that guest", () => {
  const { fleet, owner, a, b } = settled();
  for (const host of [a, b]) report(fleet, host, { kind: "unchecked" });
  fleet.powerOff(owner);
  fleet.advance(20_000);
  expect(fleet.running("g")).toEqual([]);
  expect(fleet.messages.filter(({ message }) => message.kind === "fence")).toEqual([]);
  for (const host of [a, b]) report(fleet, host);
  expect(fleet.advanceUntil(() => fleet.running("g").length === 1, 5_000)).toBeLessThan(1_500);
});

describe("a host whose state record is older than the register's", () => {
  const version = { epoch: 1, serial: 2, host: "h1" };
  const older = { ...version, serial: 1 };

  function outdated(rules = {}) {
    const { fleet, owner, a, b, command } = settled({}, rules);
    const holds = (host: string, held?: StateVersion) =>
      fleet.deliver(host, { kind: "records-held", guests: [{ guest: "g", version: held }] });
    fleet.deliver(owner, { kind: "recorded", guest: "g", version });
    for (const host of [a, b]) holds(host, older);
    fleet.advance(1_000);
    const fences = () => fleet.messages.filter(({ message }) => message.kind === "fence").length;
    const required = (host: string) => fleet.machine(host).agent?.guest("g")?.requiredRecord;
    const notes = () =>
      [a, b].flatMap((host) => fleet.machine(host).notes.filter(({ code }) => code === "RECORD_MISSING"));
    return { fleet, owner, a, b, command, holds, fences, required, notes };
  }

  test("fences nobody, and learns which record it needs until the guest is claimed", () => {
    const { fleet, owner, a, b, holds, fences, required, notes } = outdated();
    fleet.powerOff(owner);
    fleet.advance(40_000);
    expect([fleet.running("g"), fences(), required(a), required(b)]).toEqual([[], 0, version, version]);
    expect(notes()[0]?.text).toBe("g is not taken over yet: its last state record has not reached this host");
    holds(b, version);
    fleet.advance(10_000);
    expect([fleet.running("g"), required(a)]).toEqual([[b], undefined]);
  });

  test.each([version, undefined])("claims as soon as the record arrives or is waived (%j)", (held) => {
    const { fleet, owner, a, b, holds, notes } = outdated();
    fleet.powerOff(owner);
    fleet.advanceUntil(() => notes().length > 0, 20_000);
    for (const host of [a, b]) holds(host, held);
    expect(fleet.advanceUntil(() => fleet.running("g").length === 1, 5_000)).toBeLessThan(500);
  });

  test("claims at once if the record arrives while the register is being read", () => {
    const { fleet, owner, holds, notes } = outdated();
    fleet.powerOff(owner);
    fleet.drop = (from, _to, { kind }) => {
      if (kind === "prepare") fleet.at(1, () => holds(from, version));
      return false;
    };
    fleet.advanceUntil(() => fleet.running("g").length === 1, 20_000);
    expect(notes()).toEqual([]);
  });

  test("claims a released guest without delay, since that fences nobody", () => {
    const { fleet, a, command, notes } = outdated();
    command({ kind: "release", guest: "g", to: a });
    fleet.advance(4_000);
    expect([fleet.running("g"), notes()]).toEqual([[a], []]);
  });

  test("fences the owner if the rule is removed", () => {
    const { fleet, owner, fences } = outdated({ fencesWithRecord: () => true });
    fleet.powerOff(owner);
    fleet.advance(20_000);
    expect(fences()).toBeGreaterThan(0);
  });
});
