/** What a host concludes about a guest's process on a host that has fallen silent. */
import { expect, test } from "vitest";
import type { OperatorCommand, PromisedGuest } from "../../src/index.ts";
import { type HostEvidence, mayStillRun } from "../../src/rules/may-still-run.ts";
import { SmallFleet } from "../support/small-fleet.ts";
import { promised } from "../support/small-machine.ts";

const hosts = ["h1", "h2", "h3", "h4"];

/** Only h1 may run `g`, so no failover fences it. The other hosts vote. */
function site(change: Partial<PromisedGuest> = {}) {
  const members = hosts.map((host) => ({ host, hypervisor: true, classes: [host] }));
  const fleet = new SmallFleet({ hosts, members, voters: hosts.slice(1) });
  for (const host of hosts) {
    const eligible = host === "h1";
    fleet.setPolicy([promised("g", { placementKey: "h1", eligible, classMatch: eligible, ...change })], host);
  }
  fleet.advance(25_000);
  return {
    fleet,
    reason: () => fleet.view("h2")?.guests.find(({ guest }) => guest === "g")?.mayRunOn?.reason,
    run: (command: OperatorCommand) => fleet.deliver("h2", { kind: "operator", command }),
    cutOff(ms: number) {
      fleet.machine("h1").isPartitioned = true;
      fleet.advance(ms);
    },
  };
}

test("a guest may run until its host's grant expires, and may resume afterwards", () => {
  const { fleet, reason, cutOff } = site();
  cutOff(1_000);
  expect(fleet.machine("h2").agent?.mayRunOn("g", fleet.now())).toEqual({ host: "h1", reason: "grant" });
  cutOff(60_000);
  expect(reason()).toBe("unfenced");
  fleet.machine("h1").isPartitioned = false;
  fleet.advanceUntil(() => fleet.state("h1", "g") === "running", 30_000);
  expect(reason()).toBe("grant");
});

test("the owner's own view names no other host", () => {
  const { fleet } = site();
  expect(fleet.machine("h1").agent?.mayRunOn("g", fleet.now())).toBeUndefined();
});

test.each<[string, Partial<PromisedGuest>]>([
  ["pin", { onIsolated: { kind: "pause", runsIfPinned: true } }],
  ["unconfined", { mode: "gossip", onIsolated: { kind: "run" } }],
])("a guest that needs no lease (%s) may run until confirm-dead", (expected, change) => {
  const { fleet, reason, cutOff, run } = site(change);
  cutOff(120_000);
  expect(fleet.running("g")).toEqual(["h1"]);
  expect(reason()).toBe(expected);
  fleet.powerOff("h1");
  run({ kind: "confirm-dead", host: "h1", operator: "root" });
  fleet.advance(1_000);
  expect(reason()).toBeUndefined();
});

test("a held host may run its guest long after an ordinary lease", () => {
  const { fleet, reason, cutOff, run } = site();
  run({ kind: "hold", subject: "host/h1", forMs: 600_000, stamp: 1 });
  fleet.advance(5_000);
  cutOff(120_000);
  expect(fleet.running("g")).toEqual(["h1"]);
  expect(reason()).toBe("hold");
  expect(fleet.machine("h2").agent?.mayRunGuests("h1", 1, fleet.now())).toBe("hold");
});

const silent: HostEvidence = {
  isConfirmedOff: false,
  hasRejoined: false,
  isFenced: false,
  isHeld: false,
  isExtended: false,
  hasGrantExpired: true,
};

test("an extension outweighs an earlier report that the grant has expired", () => {
  expect(mayStillRun({ ...silent, isExtended: true }, "lease")).toBe("extension");
});

test.each([
  ["isFenced", "lease", undefined],
  ["isFenced", "none", "unconfined"],
  ["isFenced", "pin", "pin"],
  ["hasRejoined", "lease", undefined],
  ["hasRejoined", "none", undefined],
  ["hasRejoined", "pin", "pin"],
] as const)("with %s and the confinement %s, the reason is %s", (fact, confinement, expected) => {
  expect(mayStillRun({ ...silent, [fact]: true }, confinement)).toBe(expected);
});
