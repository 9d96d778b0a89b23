import { expect, test } from "vitest";
import type { DiskRequest, PromisedGuest } from "../../src/index.ts";
import { SmallFleet } from "../support/small-fleet.ts";
import { promised } from "../support/small-machine.ts";

const hosts = ["h1", "h2", "h3"];
const pinned = { onIsolated: { kind: "pause", runsIfPinned: true } } as const;
const inUse = "giver on h1 has not released the disk, and may still write to it";
const recordOfGiver = (serial: number, epoch = 1) => ({ guest: "giver", host: "h1", epoch, serial });

/** `giver` has started on h1 with the disk `data`, which policy has taken from it since. `taker` runs on h2. */
function site(change: Partial<PromisedGuest> = {}) {
  const fleet = new SmallFleet({ hosts, members: hosts.map((host) => ({ host, hypervisor: true, classes: [host] })) });
  for (const disks of [["data"], []]) {
    for (const host of hosts) {
      const on = (key: string) => ({ ...change, placementKey: key, eligible: key === host, classMatch: key === host });
      fleet.setPolicy([promised("giver", { ...on("h1"), disks }), promised("taker", on("h2"))], host);
    }
    fleet.advance(15_000);
  }
  let id = 0;
  return {
    fleet,
    request(request: Partial<DiskRequest> = {}, [guest, host]: [string, string] = ["taker", "h2"]) {
      id += 1;
      for (let tries = 0; tries < 10; tries += 1) {
        fleet.deliver(host, { kind: "disk-request", guest, request: { id, identity: "data", users: [], ...request } });
        fleet.advance(500);
        const response = fleet.machine(host).agent?.guest(guest)?.diskResponse;
        if (response?.id === id) return response.obstacle ?? "granted";
      }
      return "no response";
    },
    record(guest: string, host: string, serial: number) {
      fleet.deliver(host, { kind: "recorded", guest, version: { epoch: 1, serial, host } });
      fleet.advance(1_000);
    },
    isolate(host: string) {
      fleet.machine(host).isPartitioned = true;
      fleet.advance(20_000);
    },
    confirmDead() {
      fleet.deliver("h2", { kind: "operator", command: { kind: "confirm-dead", host: "h1", operator: "ann" } });
      fleet.advance(2_000);
    },
  };
}

test("of two guests that request an unused disk, only the first gets it", () => {
  const { request } = site();
  expect(request({ identity: "new" }, ["giver", "h1"])).toBe("granted");
  expect(request({ identity: "new" })).toBe(inUse);
});

test("a running guest's disk is granted only with that guest's current record of the release", () => {
  const { request, record } = site();
  expect(request()).toBe(inUse);
  expect(request({ releasedIn: recordOfGiver(9, 0) })).toBe(inUse);
  record("giver", "h1", 2);
  expect(request({ releasedIn: recordOfGiver(1) })).toBe(inUse);
  expect(request({ releasedIn: { ...recordOfGiver(2), guest: "other" } })).toBe(inUse);
  expect(request({ releasedIn: recordOfGiver(2) })).toBe("granted");
  expect(request({}, ["giver", "h1"])).toContain("taker on h2");
});

test("a disk is granted only once the claim names the record that announces it", () => {
  const { request, record } = site();
  const announced = { identity: "new", announcedIn: { epoch: 1, serial: 3, host: "h2" } };
  expect(request(announced)).toBe("no response");
  record("taker", "h2", 3);
  expect(request(announced)).toBe("granted");
});

test.each([
  ["its register", {}],
  ["only its record", { identity: "unclaimed", users: ["giver"] }],
  ["its record and no identity", { identity: undefined, users: ["giver"] }],
])("an unreachable pinned guest keeps a disk with %s until confirm-dead", (_, disk) => {
  const { request, isolate, confirmDead } = site(pinned);
  isolate("h1");
  expect(request(disk)).toBe(inUse);
  confirmDead();
  expect(request(disk)).toBe("granted");
});

test("an unpinned guest loses its disk with its lease, and does not resume with it", () => {
  const { fleet, request, isolate } = site();
  isolate("h1");
  expect(request({ users: ["giver"] })).toBe("granted");
  fleet.machine("h1").isPartitioned = false;
  fleet.advance(10_000);
  expect(fleet.machine("h1").actions).toContain("destroy giver");
});

test("with disk fencing, a lost host's disk waits for confirm-dead, even across a restart of the agent", () => {
  const { fleet, request, isolate, confirmDead } = site({ diskFence: "command" });
  isolate("h1");
  expect(request()).toContain("berth confirm-dead h1");
  fleet.stopAgent("h2");
  fleet.startAgent("h2");
  fleet.advance(5_000);
  expect(request()).toContain("berth confirm-dead h1");
  confirmDead();
  expect(request()).toBe("granted");
});

test("a pinned guest gets no disk while its host has no lease", () => {
  const { request, isolate } = site(pinned);
  isolate("h2");
  expect(request({ identity: "new" })).toContain("no lease");
});
