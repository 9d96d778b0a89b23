import type { GuestView, Mode } from "@berth/claims";
import { describe, expect, test } from "vitest";
import { DiskKeeper, type DiskPurpose, type DiskRequest } from "../../src/replicas/disk-keeper.ts";
import { immediately, sleep, type Task } from "../../src/task.ts";
import { virtualTime } from "../start/virtual-time.ts";
import { begin } from "./replica-host.ts";

/** This host has claimed `db` after h1 failed. A definition lists the names of its disks. */
function setUp() {
  const time = virtualTime();
  const calls: string[] = [];
  const requests: DiskRequest[] = [];
  const listed = new Set<string>();
  const state = {
    view: { owned: true, phase: "starting", claim: { epoch: 2 }, formerOwners: ["h1"] } as object | undefined,
    leaseRemainingMs: 1,
    mode: "quorum" as Mode,
    isFenced: false,
    toolMs: 0,
    toolFails: false,
  };
  function* tool(call: string): Task<boolean> {
    calls.push(call);
    if (state.toolMs > 0) yield* sleep(time.timers, state.toolMs);
    return !state.toolFails;
  }
  const keeper = new DiskKeeper({
    ...time.timers,
    guest: () => state.view as GuestView | undefined,
    standing: () => state,
    modeOf: () => state.mode,
    isPromised: (guest) => guest !== "other",
    admit: () =>
      immediately(() => {
        if (state.isFenced) throw new Error("this host is fenced");
      }),
    backends: {
      get guests() {
        return [...listed];
      },
      has: (guest) => listed.has(guest),
      disksOf: (xml) => [...xml].map((place) => ({ place })),
      adopt: (guest) => void listed.add(guest),
      *acquire(disks, request) {
        listed.add(request.guest);
        requests.push(request);
        if (!(yield* tool(`acquire ${disks.map(({ place }) => place).join("")}`))) throw new Error("no such volume");
      },
      *release(guest) {
        return (yield* tool(`release ${guest}`)) && listed.delete(guest);
      },
    },
  });
  const use = (purpose: DiskPurpose, forMs = 0, guest = "db") =>
    begin(
      keeper.use(guest, purpose, function* (acquire) {
        yield* acquire("a");
        if (forMs > 0) yield* sleep(time.timers, forMs);
      }),
    );
  const poll = (...active: string[]) => {
    time.advance(1);
    return begin(keeper.onPolled(new Set(active), time.timers.nowMs()));
  };
  const setView = (change: object) => Object.assign(state, { view: { ...state.view, ...change } });
  return { ...time, keeper, state, calls, requests, listed, use, poll, setView };
}

type Host = ReturnType<typeof setUp>;

describe("acquiring", () => {
  test("happens once per disk and start, and the start's result is returned", () => {
    const { keeper, calls, requests, finish, use } = setUp();
    const start = keeper.use("db", "start", function* (acquire) {
      for (const xml of ["", "a", "a", "ab"]) yield* acquire(xml);
      return "started";
    });
    expect(finish(start)).toBe("started");
    use("start");
    expect(calls).toEqual(["acquire a", "acquire b", "acquire a"]);
    expect(requests.map(({ isFirst }) => isFirst)).toEqual([true, false, true]);
  });

  test("is tried again within a start after a failure", () => {
    const { keeper, state, calls, finish } = setUp();
    state.toolFails = true;
    const start = keeper.use("db", "start", function* (acquire) {
      begin(acquire("a"));
      yield* acquire("a");
    });
    expect(() => finish(start)).toThrow("no such volume");
    expect(calls).toEqual(["acquire a", "acquire a"]);
  });

  test.each([
    ["start", { owned: true }],
    ["migration", { owned: false, arrival: { from: "h2", ticket: "t" } }],
  ] as const)("covers a guest that leaves policy during its %s", (purpose, view) => {
    const { calls, use, setView } = setUp();
    setView(view);
    use(purpose, 0, "other");
    expect(calls).toEqual(["acquire a"]);
  });

  test("skips a guest without a promise or claim", () => {
    const { keeper, calls, use, setView } = setUp();
    setView({ owned: false });
    expect(use("migration", 0, "other").outcome?.ok).toBe(true);
    expect([calls, keeper.holds("other")]).toEqual([[], false]);
  });

  test("fails on a host that is fenced from the storage", () => {
    const { keeper, state, calls, use } = setUp();
    state.isFenced = true;
    expect(use("start").outcome).toEqual({ ok: false, error: new Error("this host is fenced") });
    expect([calls, keeper.holds("db")]).toEqual([[], false]);
  });

  test.each([
    ["start", ["h1"], true],
    ["migration", [], false],
  ] as const)("for a %s may affect the hosts %j", (purpose, formerOwners, isClaimed) => {
    const { requests, use } = setUp();
    use(purpose, 100);
    expect(requests).toMatchObject([{ guest: "db", purpose, formerOwners }]);
    expect(requests[0]?.isClaimed()).toBe(isClaimed);
  });

  test.each<[string, (host: Host) => unknown]>([
    ["the lease has expired", ({ state }) => Object.assign(state, { leaseRemainingMs: 0 })],
    ["the claim is lost", (host) => host.setView({ owned: false })],
    ["the protocol has forgotten the guest", ({ state }) => Object.assign(state, { view: undefined })],
    ["the claim has a later epoch", (host) => host.setView({ claim: { epoch: 4 } })],
    ["the guest is in gossip mode", ({ state }) => Object.assign(state, { mode: "gossip" })],
    ["the start has ended", (host) => host.advance(100)],
  ])("may no longer affect another host once %s", (_title, change) => {
    const host = setUp();
    host.use("start", 100);
    change(host);
    expect(host.requests[0]?.isClaimed()).toBe(false);
  });

  test("that its caller has abandoned ends before the release, and no further one begins", () => {
    const { keeper, state, calls, advance, poll } = setUp();
    state.toolMs = 100;
    begin(keeper.use("db", "start", (acquire) => immediately(() => [begin(acquire("a")), begin(acquire("b"))])));
    poll();
    advance(500);
    expect(calls).toEqual(["acquire a"]);
    poll();
    expect(calls).toEqual(["acquire a", "release db"]);
  });

  test("waits for a release in progress", () => {
    const { state, calls, listed, advance, use, poll } = setUp();
    use("start");
    state.toolMs = 100;
    poll();
    use("start");
    expect(calls).toEqual(["acquire a", "release db"]);
    advance(200);
    expect([calls.at(-1), [...listed]]).toEqual(["acquire a", ["db"]]);
  });
});

describe("releasing", () => {
  test("happens once, at the first poll that finds no process", () => {
    const { keeper, calls, use, poll } = setUp();
    use("start");
    poll("db");
    expect([calls, keeper.holds("db")]).toEqual([["acquire a"], true]);
    poll();
    poll();
    expect([calls, keeper.holds("db")]).toEqual([["acquire a", "release db"], false]);
  });

  test("waits for the last of several uses of the guest, but not for another guest's", () => {
    const { calls, advance, use, poll } = setUp();
    use("migration", 100);
    use("start", 200);
    use("start", 900, "other");
    advance(100);
    poll();
    expect(calls).not.toContain("release db");
    advance(100);
    poll();
    expect(calls).toContain("release db");
  });

  test("is not triggered by a poll that began before the start had ended", () => {
    const { keeper, calls, advance, use } = setUp();
    use("start", 100);
    advance(500);
    begin(keeper.onPolled(new Set(), 100));
    expect(calls).toEqual(["acquire a"]);
    begin(keeper.onPolled(new Set(), 101));
    expect(calls).toEqual(["acquire a", "release db"]);
  });

  test("waits while the guest is expected to arrive", () => {
    const { calls, use, poll, setView } = setUp();
    use("migration");
    setView({ arrival: { from: "h1", ticket: "t" } });
    poll();
    expect(calls).toEqual(["acquire a"]);
  });

  test("covers the disks that an earlier agent run acquired", () => {
    const { keeper, calls, listed } = setUp();
    listed.add("db");
    begin(keeper.onPolled(new Set(), 0));
    expect(calls).toEqual(["release db"]);
  });

  test.each([
    [true, ["release db"]],
    [false, []],
  ])("covers a guest that was found running only if this host owns it (%s)", (owned, expected) => {
    const { calls, poll, setView } = setUp();
    setView({ owned });
    poll("db");
    poll();
    expect(calls).toEqual(expected);
  });

  test.each([
    ["until the disks of a stopping guest are released", "stopping", 300, 300],
    ["for at most a second", "stopping", 60_000, 1_000],
  ])("delays the poll %s", (_title, phase, toolMs, waitMs) => {
    const { state, advance, use, poll, setView } = setUp();
    use("start");
    setView({ phase });
    state.toolMs = toolMs;
    const polled = poll();
    advance(waitMs - 1);
    expect(polled.outcome).toBeUndefined();
    advance(1);
    expect(polled.outcome?.ok).toBe(true);
  });

  test("does not delay the poll for a guest that keeps its claim, and does not overlap itself", () => {
    const { state, calls, advance, use, poll } = setUp();
    use("start");
    Object.assign(state, { toolMs: 300, toolFails: true });
    expect(poll().outcome?.ok).toBe(true);
    poll();
    advance(1_000);
    expect(calls).toEqual(["acquire a", "release db"]);
  });

  test("is tried again 10 s after a failure", () => {
    const { keeper, state, calls, advance, use, poll } = setUp();
    use("start");
    state.toolFails = true;
    poll();
    state.toolFails = false;
    advance(9_999);
    poll();
    expect([calls.length, keeper.holds("db")]).toEqual([2, true]);
    poll();
    expect([calls.length, keeper.holds("db")]).toEqual([3, false]);
  });
});

describe("work on an idle guest's disks", () => {
  test("delays an acquisition", () => {
    const { keeper, timers, calls, advance, use } = setUp();
    begin(keeper.whileIdle("db", sleep(timers, 100)));
    expect(keeper.holds("db")).toBe(true);
    use("start");
    advance(99);
    expect(calls).toEqual([]);
    advance(1);
    expect(calls).toEqual(["acquire a"]);
  });

  test.each<[string, (host: Host) => unknown]>([
    ["they are acquired", (host) => host.use("start")],
    ["a start has begun", ({ keeper, timers }) => begin(keeper.use("db", "start", () => sleep(timers, 100)))],
  ])("is skipped if %s", (_title, change) => {
    const host = setUp();
    change(host);
    const work = immediately(() => void host.calls.push("work"));
    host.finish(host.keeper.whileIdle("db", work));
    expect(host.calls).not.toContain("work");
  });
});
