import { withPoolClaims } from "@berth/records/start/pool-claims";
import { expect, test } from "vitest";
import { SmallFleet } from "../../packages/claims/test/support/small-fleet.ts";
import { promised } from "../../packages/claims/test/support/small-machine.ts";

const names = ["a", "b", "c", "d"];
const policy = (isRecorded: boolean) =>
  withPoolClaims(
    names.map((name) => promised(name)),
    { poolsOf: () => ["pool"], isRecorded: () => isRecorded, isActiveHere: () => false },
  );
const running = (fleet: SmallFleet) => names.flatMap((name) => fleet.running(name));

test.each([
  ["with", {}, true],
  ["without", { takesMark: () => false }, false],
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
