import type { GuestView } from "@berth/claims";
import { describe, expect, it } from "vitest";
import { type CheckGroup, ReadinessCheck } from "../../src/readiness/readiness-check.ts";
import type { Shortfall } from "../../src/readiness/verdict.ts";
import { immediately, response, run } from "../../src/task.ts";
import { record } from "../start/fixtures.ts";
import { onDisk, present, startingHost } from "../start/starting-host.ts";

function checkingHost(group: (guest: string) => Partial<CheckGroup> = () => ({})) {
  const host = startingHost(onDisk());
  const replicas = new Map<string, string>();
  const shortfalls = new Map<string, readonly Shortfall[]>();
  const hypervisors: Record<string, string> = { db1: "kvm", web: "kvm", running: "kvm", box: "lxc", dom: "xen" };
  const check = new ReadinessCheck({
    startCheck: host.check,
    guest: () => ({ requiredRecord: host.world.required }) as GuestView,
    replicas: { obstacles: () => immediately(() => replicas) },
    activeGuests: () => new Set(["running"]),
    requirements: {
      hypervisorOf: (guest) => hypervisors[guest],
      groupsOf: (guests) =>
        immediately(() => {
          if (guests.includes("dom")) throw new Error("no response");
          return guests.map((each) => ({
            guests: [each],
            shortfalls: () => immediately(() => shortfalls),
            ...group(each),
          }));
        }),
    },
  });
  /** Returns the reports so far, and adds later ones. */
  const reportsOf = (...guests: string[]) => {
    const reports: unknown[] = [];
    run(check.run(guests, (checked, verdicts) => reports.push([checked, Object.fromEntries(verdicts)])));
    return reports;
  };
  return { ...host, replicas, shortfalls, reportsOf };
}

it("reports running and unpromised guests as ready without a check", () => {
  const { reportsOf, shortfalls } = checkingHost();
  shortfalls.set("running", [{ why: "no bridge" }]);
  expect(reportsOf("running", "gone")).toStrictEqual([[["running", "gone"], { running: undefined, gone: undefined }]]);
});

it("combines missing data with shortfalls, and lets a stale replica replace both", () => {
  const { reportsOf, shortfalls, replicas, world } = checkingHost();
  world.files.clear();
  const why = "its disk /vm/db is missing; the data is on h1";
  expect(reportsOf("db1")).toEqual([[["db1"], { db1: { guest: "db1", why, kind: "local-data" } }]]);
  shortfalls.set("db1", [{ why: "no bridge" }]);
  expect(reportsOf("db1")).toEqual([
    [["db1"], { db1: { guest: "db1", lacksLocalData: true, why: `${why}; no bridge` } }],
  ]);
  replicas.set("db1", "out of date");
  expect(reportsOf("db1")).toEqual([[["db1"], { db1: { guest: "db1", why: "out of date" } }]]);
});

it("refreshes a group's storage before it inspects the disks", () => {
  const host = checkingHost(() => ({
    refresh: () => immediately(() => void host.world.files.set("/vm/db", present("a"))),
  }));
  host.world.files.clear();
  expect(host.reportsOf("db1")).toStrictEqual([[["db1"], { db1: undefined }]]);
});

it("gives no verdict if the hypervisor fails, and reports the other groups if one group's storage hangs", () => {
  const fail = () => {
    throw new Error("no response");
  };
  const groups: Record<string, Partial<CheckGroup>> = {
    db1: { shortfalls: () => response(() => {}) },
    box: { shortfalls: () => immediately(fail) },
  };
  expect(checkingHost((guest) => groups[guest] ?? {}).reportsOf("db1", "dom", "box", "web")).toStrictEqual([
    [["web"], { web: undefined }],
    [["dom"], {}],
    [["box"], {}],
  ]);
});

describe("a record that the register names and this host lacks", () => {
  const outdated = () => {
    const host = checkingHost();
    host.world.required = { epoch: 1, serial: 2, host: "h1" };
    return host;
  };

  it("is requested, and is an obstacle only if it has not arrived after a second", () => {
    const { reportsOf, seen, advance, replicas } = outdated();
    replicas.set("db1", "out of date");
    const reports = reportsOf("db1");
    advance(999);
    expect([reports, seen.requests]).toEqual([[], ["db1"]]);
    advance(1);
    const why = "its last state was recorded on h1, and that record has not reached this host";
    expect(reports).toEqual([[["db1"], { db1: { guest: "db1", why } }]]);
  });

  it("is no obstacle while it is in flight, and decides which disks are checked", () => {
    const { reportsOf, advance, world } = outdated();
    world.files.clear();
    const reports = reportsOf("db1");
    advance(50);
    world.records.set("db1", record({ serial: 2 }));
    advance(20);
    expect(reports).toStrictEqual([[["db1"], { db1: undefined }]]);
  });

  it("is no obstacle once an operator accepts other data", () => {
    const { reportsOf, check } = outdated();
    check.accept("db1", "ann", false);
    expect(reportsOf("db1")).toStrictEqual([[["db1"], { db1: undefined }]]);
  });
});
