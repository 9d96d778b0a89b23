import type { GuestView } from "@berth/claims";
import { describe, expect, test } from "vitest";
import { Refusal } from "../../src/refusal.ts";
import { immediately, sleep, type Task } from "../../src/task.ts";
import { begin, inSync, replicaHost } from "./replica-host.ts";

type Host = ReturnType<typeof replicaHost>;

const both = { resource: "r", config: 1 };
const onlyHere = { ...both, only: "h2" };
const outOfDate = "its replica on h2 is out of date; the data is on h1";
const unconfirmed = "no quorum has recorded that it writes to r on this host alone";
const succeeded = { ok: true, value: undefined };
const nothing = (): Task => immediately(() => {});

describe("a start", () => {
  test("without the peer is promoted only once a majority has the stale mark", () => {
    const host = replicaHost({});
    host.state.hasQuorum = false;
    const start = begin(host.start());
    host.advance(5_000);
    expect(host.recorded()).toEqual([onlyHere]);
    expect(host.state.readings.get("r")?.isPrimary).toBe(false);
    host.confirm();
    host.advance(300);
    expect(start.outcome).toEqual(succeeded);
  });

  test("whose promotion calls no handler records the mark itself, and waits for a majority", () => {
    const host = replicaHost({});
    host.state.hasQuorum = false;
    const start = begin(host.startUnfenced());
    host.advance(9_000);
    expect([start.outcome, host.recorded()]).toEqual([undefined, [onlyHere]]);
    host.confirm();
    host.advance(10);
    expect(start.outcome).toEqual(succeeded);
  });

  test("is refused after 10 s without that majority", () => {
    const host = replicaHost({});
    host.state.hasQuorum = false;
    const start = begin(host.startUnfenced());
    host.advance(9_999);
    expect(start.outcome).toBeUndefined();
    host.advance(1);
    expect(start.outcome).toEqual({ ok: false, error: new Refusal(unconfirmed) });
  });

  test("stops waiting for that majority when the lease ends", () => {
    const host = replicaHost({});
    host.state.hasQuorum = false;
    const start = begin(host.startUnfenced());
    host.state.hasLease = false;
    host.advance(10);
    expect(start.outcome).toEqual({ ok: false, error: new Refusal(unconfirmed) });
  });

  test("in sync with the peer waits for no majority", () => {
    const host = replicaHost({});
    host.state.hasQuorum = false;
    host.observe(inSync);
    expect(begin(host.start()).outcome).toEqual(succeeded);
    expect(host.recorded()).toEqual([both]);
  });

  test("on a stale replica is refused before its promotion, unless an operator accepts the data", () => {
    const host = replicaHost({ only: "h1" });
    expect(() => host.finish(host.startUnfenced())).toThrow(new Refusal(outOfDate));
    expect(host.state.readings.get("r")?.isPrimary).toBe(false);
    host.state.waiver = "root accepted other data";
    host.finish(host.start());
    expect(host.recorded()).toEqual([onlyHere]);
  });

  test("with a waiver takes over the mark without a handler, but not on a failed disk", () => {
    const host = replicaHost({ only: "h1" });
    host.state.waiver = "root accepted other data";
    host.observe({ isUpToDate: false });
    expect(() => host.finish(host.startUnfenced())).toThrow(outOfDate);
    host.observe({ isUpToDate: true });
    host.finish(host.startUnfenced());
    expect(host.recorded()).toEqual([onlyHere]);
  });

  test("clears an old stale mark by a promotion in sync with the peer", () => {
    const host = replicaHost({ only: "h1" });
    host.observe(inSync);
    host.finish(host.start());
    expect(host.recorded()).toEqual([both]);
  });

  test("is refused by the handler, and again afterward, if a stale secondary only appeared to be in sync", () => {
    const host = replicaHost({ only: "h1" });
    host.observe(inSync);
    const responses: unknown[] = [];
    const acquire = host.keeper.guard("db", function* () {
      host.observe({ isPeerInSync: false, isPrimary: true });
      responses.push(yield* host.keeper.fencePeer("r"));
    });
    expect(() => host.finish(acquire("r"))).toThrow(new Refusal(outOfDate));
    expect(responses).toEqual([{ kind: "refused", why: `db: ${outOfDate}` }]);
  });

  test("needs the peer the first time, and writes the first record before the guest runs", () => {
    const host = replicaHost();
    expect(() => host.finish(host.start())).toThrow("may be out of date");
    host.observe(inSync);
    host.finish(host.start());
    expect(host.recorded()).toEqual([both]);
  });

  test("checks a recorded resource that is down, and so has no device", () => {
    const host = replicaHost({ only: "h1" });
    expect(() => host.finish(host.keeper.guard("db", nothing)(""))).toThrow(outOfDate);
  });

  test("is refused if any of its resources is stale", () => {
    const host = replicaHost({});
    host.observe({}, "s");
    expect(() => host.finish(host.keeper.guard("db", nothing)("r s"))).toThrow("s is not in sync");
  });

  test("in gossip mode needs both replicas in sync, and records nothing", () => {
    const host = replicaHost({});
    host.state.mode = "gossip";
    for (const reading of [{ isPeerInSync: false }, { isPeerInSync: true, isUpToDate: false }]) {
      host.observe(reading);
      expect(() => host.finish(host.startUnfenced())).toThrow("r is not in sync with its peer: a replica is used");
    }
    host.observe(inSync);
    host.finish(host.startUnfenced());
    expect(host.records.get("db")?.host).toBe("h1");
  });

  test("without replicated disks acquires its disks and runs no tool", () => {
    const host = replicaHost();
    const acquired: string[] = [];
    host.finish(host.keeper.guard("db", (xml) => immediately(() => void acquired.push(xml)))(""));
    expect([acquired, host.state.reads]).toEqual([[""], 0]);
  });

  test("checks its disks again only if they have changed, or if the check failed", () => {
    const host = replicaHost({ only: "h1" });
    const acquired: string[] = [];
    const acquire = host.keeper.guard("db", (xml) =>
      immediately(() => {
        acquired.push(xml);
        host.observe({ isPrimary: true });
      }),
    );
    for (const _attempt of [1, 2]) expect(() => host.finish(acquire("r"))).toThrow(outOfDate);
    host.observe(inSync);
    host.finish(acquire("r"));
    const { reads } = host.state;
    host.finish(acquire("r"));
    expect([acquired, host.state.reads]).toEqual([["r", "r"], reads]);
    host.observe({}, "s");
    expect(() => host.finish(acquire("r s"))).toThrow("s is not in sync");
  });

  test("uses a resource during its promotion, even without a record, and no longer after a failure", () => {
    const host = replicaHost();
    host.observe(inSync);
    const acquire = host.keeper.guard("db", function* () {
      yield* sleep(host.timers, 100);
      throw new Error("promotion failed");
    });
    begin(acquire("r"));
    expect([host.keeper.usersOf("r"), host.keeper.usersOf("s")]).toEqual([["db"], []]);
    host.advance(100);
    expect(host.keeper.usersOf("r")).toEqual([]);
  });
});

describe("the fence-peer handler", () => {
  const unknownUser = { kind: "pending", why: "a guest that may use it has no claim or state record here yet" };
  const unused = { kind: "refused", why: "no guest of the fleet uses it" };

  test("is told to retry after 2 s without a majority", () => {
    const host = replicaHost({});
    host.runs();
    host.state.hasQuorum = false;
    const request = begin(host.keeper.fencePeer("r"));
    host.advance(1_999);
    expect(request.outcome).toBeUndefined();
    host.advance(250);
    const why = "no quorum has recorded yet that db writes only to the replica on h2";
    expect(request.outcome).toEqual({ ok: true, value: { kind: "pending", why } });
    expect(host.logged).toEqual([]);
  });

  test("waits for every guest that uses the resource", () => {
    const host = replicaHost({});
    host.claim("web", {});
    host.keeper.onRecordChanged("web");
    host.state.hasQuorum = false;
    expect(host.fence().kind).toBe("pending");
    host.confirm("db");
    expect(host.fence()).toMatchObject({ kind: "pending", why: expect.stringContaining("that web writes") });
    host.confirm("web");
    expect(host.fence()).toEqual({ kind: "recorded" });
  });

  test("waits while the owner has no lease", () => {
    const host = replicaHost({});
    host.runs();
    host.state.hasLease = false;
    expect([host.fence().kind, host.recorded()]).toEqual(["pending", [both]]);
  });

  test("waits while the record cannot be written, and logs the failure once", () => {
    const host = replicaHost({});
    host.state.writeError = "no space left";
    expect(host.fence().kind).toBe("pending");
    const text = "the replicas of db cannot be recorded: no space left";
    expect(host.logged).toEqual([{ level: "warning", code: "REPLICA", text }]);
  });

  test("is refused immediately for an unused resource, in gossip mode, and for another host's guest", () => {
    const host = replicaHost({});
    expect(begin(host.keeper.fencePeer("other")).outcome).toEqual({ ok: true, value: unused });
    host.state.mode = "gossip";
    expect(host.fence()).toMatchObject({ kind: "refused", why: expect.stringContaining("only in quorum mode") });
    host.setView({ owned: false });
    expect(host.fence()).toEqual({ kind: "refused", why: "h2 does not own db" });
    expect(host.records.get("db")?.host).toBe("h1");
  });

  test("causes one warning for repeated refusals, and another after a success", () => {
    const host = replicaHost({});
    for (const owned of [false, false, true, false]) {
      host.setView({ owned });
      host.fence();
    }
    const text = "r may not continue without its peer: h2 does not own db";
    expect(host.logged.map((entry) => entry.text)).toEqual([text, text]);
  });

  test("waits on the destination of a migration", () => {
    const host = replicaHost({});
    host.setView({ owned: false, arrival: { from: "h1", ticket: "t" } });
    expect(host.fence()).toEqual(unknownUser);
  });

  test("on a stale replica waits for the poll that may find a guest that has just arrived", () => {
    const host = replicaHost({ only: "h1" });
    expect(host.fence().kind).toBe("pending");
    host.state.active.add("db");
    expect(host.fence()).toEqual({ kind: "refused", why: `db: ${outOfDate}` });
    host.state.active.clear();
    host.setView({ phase: "running" });
    expect(host.fence().kind).toBe("refused");
  });

  test("waits for the first poll before it judges a replica without a verified record", () => {
    const host = replicaHost({ isUnverified: true });
    host.setView({ phase: "unknown" });
    host.state.isPolled = false;
    expect(host.fence().kind).toBe("pending");
    host.state.isPolled = true;
    expect(host.fence().kind).toBe("refused");
  });

  test("trusts a running guest's replica without a verified record, unless its process is a stale copy", () => {
    const host = replicaHost({ isUnverified: true });
    host.runs();
    const view = host.views.get("db") as GuestView;
    host.setView({ hasStaleCopy: true });
    expect(host.fence().kind).toBe("refused");
    host.views.set("db", view);
    expect([host.fence().kind, host.recorded()]).toEqual(["recorded", [onlyHere]]);
  });

  const unread = (host: Host): void => {
    host.setRecord({});
    host.keeper.onPolicyChanged();
  };
  const adopting = (host: Host) => host.setView({ owned: false, phase: "adopting" });
  test.each<[string, object, ...((host: Host) => unknown)[]]>([
    ["waits before the first poll", unknownUser, ({ state }) => Object.assign(state, { isPolled: false })],
    ["waits while a running guest is adopted", unknownUser, adopting],
    ["waits while a running guest needs a record", unknownUser, (host) => host.setView({ needsRecord: true })],
    ["waits while a running guest's record lists no replicas yet", unknownUser, unread],
    [
      "waits while a running guest's claim names a record that this host has lost",
      unknownUser,
      (host) => host.setView({ record: { version: { epoch: 9, serial: 9, host: "h2" }, isPending: false } }),
    ],
    ["ignores a running guest without replicated disks", unused],
    ["ignores another host's guest", unused, unread, (host) => host.setView({ owned: false })],
    ["ignores a guest that is off", unused, adopting, ({ state }) => state.active.clear()],
    ["ignores a guest without a promise", unused, adopting, ({ state }) => state.promised.clear()],
    ["ignores a guest in gossip mode", unused, adopting, ({ state }) => Object.assign(state, { mode: "gossip" })],
  ])("for an unknown resource %s", (_title, response, ...changes) => {
    const host = replicaHost();
    host.runs();
    for (const change of changes) change(host);
    expect(host.fence()).toEqual(response);
  });

  test("for an unknown resource ignores a running guest whose replicas are recorded", () => {
    const host = replicaHost({});
    host.runs();
    expect(host.fence("other")).toEqual(unused);
  });
});

describe("the periodic poll of replicas", () => {
  test("marks a peer that fails without a handler, and clears the mark after the resync", () => {
    const host = replicaHost({});
    host.runs();
    host.keeper.tick();
    expect(host.recorded()).toEqual([onlyHere]);
    host.observe({ isPeerInSync: true });
    host.keeper.tick();
    expect(host.recorded()).toEqual([both]);
  });

  test("cannot undo a later stale mark", () => {
    const host = replicaHost({});
    host.runs({ isPeerInSync: true });
    host.state.toolMs = 100;
    host.keeper.tick();
    host.observe({ isPeerInSync: false });
    expect(host.fence().kind).toBe("recorded");
    host.advance(100);
    expect(host.recorded()).toEqual([onlyHere]);
  });

  test("does not overlap itself", () => {
    const host = replicaHost({});
    host.state.toolMs = 100;
    host.keeper.tick();
    host.keeper.tick();
    host.advance(500);
    expect(host.state.reads).toBe(1);
  });

  test.each<[string, (host: Host) => unknown]>([
    ["of another host", (host) => host.setView({ owned: false })],
    ["in gossip mode", ({ state }) => Object.assign(state, { mode: "gossip" })],
    ["whose record is gone", ({ records }) => records.clear()],
    ["that is being promoted", (host) => begin(host.keeper.guard("db", () => sleep(host.timers, 100))("r"))],
  ])("skips a guest %s", (_title, change) => {
    const host = replicaHost({});
    change(host);
    const { reads } = host.state;
    host.keeper.tick();
    expect([host.state.reads, host.logged]).toEqual([reads, []]);
  });

  test("overrides a stale mark only for a running guest whose resource Berth does not promote", () => {
    const host = replicaHost({ only: "h1" });
    const after = (isRunning: boolean, isUnmanaged: boolean) => {
      host.state.active = new Set(isRunning ? ["db"] : []);
      host.observe({ isPrimary: true, isUnmanaged });
      host.keeper.tick();
      return host.recorded()?.[0]?.only;
    };
    expect([after(true, false), after(false, true), after(true, true)]).toEqual(["h1", "h1", "h2"]);
  });

  test("forgets a resource without a device only while the guest runs", () => {
    const host = replicaHost({});
    host.state.readings.clear();
    host.keeper.tick();
    expect(host.recorded()).toEqual([both]);
    host.state.active.add("db");
    host.keeper.tick();
    expect(host.recorded()).toEqual([]);
  });

  test("keeps a running guest's resource of which it learns nothing new", () => {
    const host = replicaHost({});
    host.runs({ isPrimary: false });
    host.keeper.tick();
    expect(host.recorded()).toEqual([both]);
  });

  test("logs a failure once, and again after a success", () => {
    const host = replicaHost({});
    for (const toolError of ["r is down", "r is down", undefined, "r is down"]) {
      host.state.toolError = toolError;
      host.keeper.tick();
    }
    const text = "the replicas of db cannot be recorded: r is down";
    expect(host.logged.map((entry) => entry.text)).toEqual([text, text]);
  });

  test("happens immediately for a new record with a replicated disk that lists no replicas", () => {
    const host = replicaHost();
    host.runs({ isPeerInSync: true });
    host.setRecord({});
    host.keeper.onRecordChanged("db");
    expect(host.recorded()).toEqual([both]);
    host.keeper.onRecordChanged("db");
    expect(host.state.reads).toBe(1);
  });

  test("ends when the guest's record no longer has a replicated disk", () => {
    const host = replicaHost({});
    expect([...host.keeper.guests]).toEqual(["db"]);
    host.setRecord({ xml: "" });
    host.keeper.onRecordChanged("db");
    expect([[...host.keeper.guests], host.state.reads]).toEqual([[], 0]);
  });
});

describe("readiness", () => {
  test("covers only guests with replicated disks, and runs no tool for a current replica", () => {
    const host = replicaHost({});
    expect([...host.finish(host.keeper.obstacles(["web", "db"]))]).toEqual([["db", undefined]]);
    expect(host.state.reads).toBe(0);
  });

  test("ignores the replicas of an earlier guest of the same name, which a start on them does not", () => {
    const host = replicaHost({ only: "h1" });
    host.state.isDeleted = true;
    expect(host.obstacle()).toBeUndefined();
    expect(() => host.finish(host.start())).toThrow(outOfDate);
  });

  test("names a stale replica until it is in sync, even if the tool fails", () => {
    const host = replicaHost({ only: "h1" });
    expect(host.obstacle()).toBe(outOfDate);
    host.observe(inSync);
    expect(host.obstacle()).toBeUndefined();
    host.state.toolError = "r is down";
    expect(host.obstacle()).toBe(outOfDate);
  });

  test("names no obstacle that is waived", () => {
    const host = replicaHost({ only: "h1" });
    host.state.waiver = "its data is disposable";
    expect(host.obstacle()).toBeUndefined();
  });

  test("needs the peer in gossip mode, and for a resource that the record does not list", () => {
    const host = replicaHost({});
    host.state.mode = "gossip";
    expect(host.obstacle()).toContain("only in quorum mode");
    host.state.mode = "quorum";
    host.setRecord({});
    expect(host.obstacle()).toContain("may be out of date");
  });
});
