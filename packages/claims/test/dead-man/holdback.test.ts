import { describe, expect, test } from "vitest";
import type { DeadManFeed, FeedGuest } from "../../src/base/ready.ts";
import { productionRules, type Rules } from "../../src/testing.ts";
import { DeadManFixture, feed, guest } from "./dead-man-fixture.ts";

const nas = { address: "10.0.0.9", port: 2049 };
const second = { address: "10.0.1.9", port: 2049 };
const owned = guest("a", { owned: true });
const responds = { kind: "frozen", storage: "responds", holdsLocks: false } as const;
const fileOf = (deadlineMs: number, listed: FeedGuest = owned): DeadManFeed => ({
  ...feed(deadlineMs, [listed]),
  inc: 1,
});
const fenced: DeadManFeed = { ...fileOf(0, guest("a")), isFenced: true };

/** The lease ends at 5 s, while the guest has requests in the kernel. */
function hung(listed = owned, rules: Partial<Rules> = {}): DeadManFixture {
  const fixture = new DeadManFixture(fileOf(5_000, listed), 4_950, [], "b1", [], { rules });
  fixture.hanging.add("suspend");
  fixture.kernelStorage = true;
  fixture.storagePaths = [nas];
  return fixture;
}

function held(): DeadManFixture {
  const fixture = hung();
  fixture.advance(5_000, 6_000);
  return fixture;
}

function restarted({ file, machine }: DeadManFixture, atMs: number): DeadManFixture {
  const fixture = new DeadManFixture(file, atMs, [], "b1", machine.frozen, { holdback: machine.holdback });
  fixture.hanging.add("suspend");
  fixture.kernelStorage = true;
  fixture.storagePaths = [nas];
  return fixture;
}

const ends = ({ log }: DeadManFixture) =>
  log.filter((line) => /thaw|kill/.test(line)).map((line) => line.split(/ (.*)/)[1]);

describe("a guest with writes in the kernel", () => {
  test("counts as stopped before K, by a verdict that lasts only a few polls", () => {
    const fixture = hung();
    fixture.advance(5_000, 5_550);
    expect(fixture.verdict).toBeUndefined();
    fixture.advance(5_600, 5_700);
    expect([fixture.verdict?.untilMs, ...fixture.blocked]).toEqual([6_200, nas.address]);
    expect(fixture.advance(5_750, 60_000)).toBe(true);
    expect(fixture.notes.join()).not.toContain("WATCHDOG_STOPPED");
  });

  test("is unblocked under the next lease, and thawed once its storage is back", () => {
    const fixture = held();
    fixture.file = fileOf(60_000);
    fixture.frozen = { ...responds, isOffline: true };
    fixture.advance(6_050, 8_000);
    expect([fixture.blocked.size, fixture.machine.holdback, ends(fixture)]).toEqual([0, undefined, []]);
    fixture.frozen = responds;
    fixture.advance(8_050, 9_000);
    expect(ends(fixture)).toEqual(["thaw a"]);
  });

  test("stays frozen while its paths cannot be unblocked", () => {
    const fixture = held();
    Object.assign(fixture, { file: fileOf(60_000), frozen: responds, blockProblem: "ip has failed" });
    fixture.advance(6_050, 8_000);
    expect(ends(fixture)).toEqual([]);
    expect(fixture.notes.filter((note) => note.startsWith("HOLDBACK_FAILED"))).toHaveLength(1);
  });

  test("is blocked again if the lease ends during the removal, and does not count meanwhile", () => {
    const fixture = held();
    fixture.hanging.add("unblock");
    fixture.file = fileOf(6_200);
    fixture.advance(6_050, 6_500);
    expect(fixture.verdict).toBeUndefined();
    fixture.release();
    fixture.advance(6_550, 6_700);
    expect([fixture.verdict !== undefined, ...fixture.blocked]).toEqual([true, nas.address]);
  });

  test("still counts after something has ended its frozen process", () => {
    const fixture = held();
    fixture.frozen = { kind: "gone" };
    fixture.states.set("a", "off");
    fixture.advance(6_050, 8_000);
    expect(fixture.verdict?.untilMs).toBe(8_500);
  });

  test.each([
    ["the block cannot be added", { blockProblem: "ip is missing" }],
    ["its storage has no paths that can be blocked", { storagePaths: undefined }],
  ])("never counts if %s", (_, change) => {
    const fixture = Object.assign(hung(), change);
    expect(fixture.advance(5_000, 7_000)).toBe(false);
    expect(fixture.verdict).toBeUndefined();
  });

  test.each<[string, (fixture: DeadManFixture) => void]>([
    ["this host no longer owns it", (fixture) => Object.assign(fixture, { file: fileOf(5_000, guest("a")) })],
    ["it had to be killed", (fixture) => Object.assign(fixture, { frozen: { kind: "executing" } })],
  ])("is not held back if %s, unless that rule is weakened", (_, change) => {
    const isBlocked = (rules: Partial<Rules>) => {
      const fixture = hung(owned, rules);
      fixture.advance(5_000, 5_500);
      change(fixture);
      fixture.advance(5_550, 6_000);
      return fixture.blocked.size > 0;
    };
    expect(isBlocked({})).toBe(false);
    expect(isBlocked({ lateWrites: { ...productionRules.lateWrites, holdsBack: () => true } })).toBe(true);
  });

  test("does not count while the checks hang, and counts again after one has found the block", () => {
    const fixture = held();
    fixture.hanging.add("block");
    fixture.advance(6_050, 7_000);
    expect(fixture.verdict).toBeUndefined();
    fixture.release();
    fixture.advance(7_050, 7_150);
    expect(fixture.verdict).toBeDefined();
  });

  test.each<[string, (fixture: DeadManFixture) => void]>([
    ["its block was removed", (fixture) => fixture.blocked.clear()],
    ["its storage has gained a path", (fixture) => Object.assign(fixture, { storagePaths: [nas, second] })],
    ["its storage has gained an unknown path", (fixture) => Object.assign(fixture, { storagePaths: undefined })],
  ])("never counts again once %s, even after a restart of the dead-man", (_, open) => {
    const fixture = held();
    open(fixture);
    fixture.advance(6_050, 8_000);
    expect(fixture.verdict).toBeUndefined();
    expect([...fixture.blocked]).toEqual((fixture.storagePaths ?? [nas]).map(({ address }) => address));
    const next = restarted(fixture, 8_100);
    next.advance(8_150, 9_000);
    expect(next.verdict).toBeUndefined();
  });

  test("counts again after a restart of the dead-man, which also ends the block", () => {
    const fixture = restarted(held(), 7_000);
    expect(fixture.verdict).toBeUndefined();
    fixture.advance(7_050, 7_150);
    expect(fixture.verdict?.untilMs).toBe(7_650);
    Object.assign(fixture, { file: fileOf(60_000), frozen: responds });
    fixture.advance(7_200, 8_000);
    expect([fixture.blocked.size, ends(fixture)]).toEqual([0, ["thaw a"]]);
  });

  test("limits the verdict even when it is no longer listed", () => {
    const fixture = held();
    fixture.file = { ...fileOf(5_000), guests: [] };
    fixture.blocked.clear();
    fixture.advance(6_050, 6_200);
    expect(fixture.verdict).toBeUndefined();
  });
});

describe("a fenced host", () => {
  test("keeps its block and its frozen guest, and resets once no other guest works", () => {
    const fixture = held();
    Object.assign(fixture, { frozen: responds, unlisted: [{ guest: "local", paths: [] }] });
    fixture.advance(6_050, 7_000);
    fixture.file = fenced;
    expect(fixture.advance(7_050, 20_000)).toBe(true);
    expect(fixture.machine.holdback).toMatchObject({ isFenced: true, working: ["local"] });
    fixture.unlisted = [{ guest: "pinned", paths: [nas] }];
    fixture.advance(20_050, 21_000);
    expect([fixture.verdict, ends(fixture), ...fixture.blocked]).toEqual([undefined, [], nas.address]);
  });

  test("keeps its block under the lease of a later incarnation", () => {
    const fixture = held();
    fixture.file = { ...fileOf(60_000), inc: 2, guests: [] };
    fixture.advance(6_050, 8_000);
    expect([...fixture.blocked]).toEqual([nas.address]);
  });
});

describe("an unlisted guest", () => {
  function withBystander(): DeadManFixture {
    const fixture = hung();
    fixture.unlisted = [
      { guest: "pinned", paths: [second, nas] },
      { guest: "elsewhere", paths: [{ ...nas, port: 3260 }] },
    ];
    fixture.advance(5_000, 7_000);
    return fixture;
  }

  test("is frozen once if it uses a blocked path, and is not reported to the agent as frozen", () => {
    const { log, machine } = withBystander();
    expect(log.filter((line) => line.includes("freeze")).map((line) => line.split(" ")[2])).toEqual(["a", "pinned"]);
    expect(machine.frozen.map((each) => each.guest)).toEqual(["a"]);
    expect(machine.holdback).toMatchObject({ bystanders: [{ guest: "pinned" }], working: ["elsewhere"] });
  });

  test("is thawed by a restarted dead-man, once the paths are open and its storage responds", () => {
    const fixture = restarted(withBystander(), 7_100);
    fixture.file = fileOf(60_000);
    fixture.advance(7_150, 9_000);
    expect(ends(fixture)).toEqual([]);
    fixture.frozen = responds;
    fixture.advance(9_050, 10_000);
    expect([ends(fixture).toSorted(), fixture.machine.holdback]).toEqual([["thaw a", "thaw pinned"], undefined]);
  });

  test("is thawed when it joins the list under a lease", () => {
    const fixture = withBystander();
    fixture.file = { ...fileOf(60_000), guests: [owned, guest("pinned", { owned: true })] };
    fixture.poll(7_050);
    expect(ends(fixture)).toEqual(["thaw pinned"]);
  });
});
