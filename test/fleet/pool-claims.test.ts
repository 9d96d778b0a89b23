import type { PromisedGuest } from "@berth/claims";
import { withPoolClaims } from "@berth/records/start/pool-claims";
import { describe, expect, test } from "vitest";
import { SmallFleet } from "../../packages/claims/test/support/small-fleet.ts";
import { promised } from "../../packages/claims/test/support/small-machine.ts";

const pool = "pool-v1-0";
const names = ["a", "b", "c", "d"];
const policy = (isRecorded: boolean) =>
  withPoolClaims(
    names.map((name) => promised(name)),
    { poolsOf: () => [pool], isRecorded: () => isRecorded, isActiveHere: () => false },
  );
const running = (fleet: SmallFleet) => names.flatMap((name) => fleet.running(name));

test.each([
  ["with", {}, true],
  ["without", { takesMark: () => false, awaitsPool: () => false }, false],
])("new guests of one pool stay on one host only if they claim it (%s the rule)", (_title, rules, isOnOneHost) => {
  const fleet = new SmallFleet({ hosts: ["h1", "h2", "h3"], guests: policy(false), rules });
  fleet.advance(30_000);
  expect(new Set(running(fleet)).size === 1).toBe(isOnOneHost);
});

test("the other guests of a pool start on its host once the first has a record", () => {
  const fleet = new SmallFleet({ hosts: ["h1"], voters: ["h1"], guests: policy(false) });
  fleet.advanceUntil(() => running(fleet).length > 0, 10_000);
  fleet.advance(1_000);
  fleet.setPolicy(policy(true));
  fleet.advanceUntil(() => running(fleet).length === names.length, 11_000);
});

describe.each([
  ["waits for the record of", {}, []],
  ["without the rule, ignores", { awaitsPool: () => false }, ["h2"]],
])("a new guest of a pool %s", (_title, rules, expected) => {
  const hosts = ["h1", "h2", "h3"];

  /** Only h1 may run a, and only h2 may run b. */
  function push(fleet: SmallFleet, a: Partial<PromisedGuest>, b: Partial<PromisedGuest> = {}, isRecorded = false) {
    for (const host of hosts) {
      const on = (placementKey: string) => ({ placementKey, eligible: host === placementKey });
      const guests = withPoolClaims([promised("a", { ...on("h1"), ...a }), promised("b", { ...on("h2"), ...b })], {
        poolsOf: () => [pool],
        isRecorded: () => isRecorded,
        isActiveHere: (guest) => fleet.running(guest).includes(host),
      });
      fleet.setPolicy(guests, host);
    }
    fleet.advance(40_000);
  }

  test.each([false, true])("a guest that ran before the policy (its host is silent: %s)", (isSilent) => {
    const fleet = new SmallFleet({ hosts, rules });
    fleet.place("h1", "a", "running");
    fleet.advance(10_000);
    fleet.machine("h1").isPartitioned = isSilent;
    push(fleet, {});
    expect([fleet.running("a"), fleet.running("b")]).toEqual([["h1"], expected]);
  });

  test("a guest that has stopped", () => {
    const fleet = new SmallFleet({ hosts, rules });
    const version = { epoch: 1, serial: 1, host: "h1" };
    push(fleet, {}, { wanted: "down" });
    fleet.deliver("h1", { kind: "recorded", guest: "a", version });
    push(fleet, { wanted: "down" });
    expect([fleet.running("a"), fleet.running("b")]).toEqual([[], expected]);
    fleet.deliver("h2", { kind: "records-held", guests: [{ guest: "a", version }] });
    fleet.advanceUntil(() => fleet.running("b").length === 1, 20_000);
  });

  test("a dependency that is late", () => {
    const fleet = new SmallFleet({ hosts, rules });
    push(fleet, { eligible: false }, { after: ["a"] });
    fleet.advance(120_000);
    expect(fleet.running("b")).toEqual(expected);
    push(fleet, {}, { after: ["a"] }, true);
    expect(fleet.running("b")).toEqual(["h2"]);
  });
});
