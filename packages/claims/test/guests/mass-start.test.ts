import { expect, test } from "vitest";
import { SmallFleet } from "../support/small-fleet.ts";
import { promised } from "../support/small-machine.ts";

test.each([
  ["a few starts are confirmed one by one", 8, 1, false],
  ["many starts wait for a common ballot", 12, 1, true],
  ["later changes never wait", 12, 2, false],
])("the records of %s", (_, count, records, waits) => {
  const guests = Array.from({ length: count }, (_, index) => promised(`g${index}`));
  const fleet = new SmallFleet({ hosts: ["h1"], voters: ["h1"], guests });
  const machine = fleet.machine("h1");
  machine.hanging.add("start-paused");
  fleet.advanceUntil(() => machine.actions.length >= count, 20_000);
  const pending = () => fleet.view("h1")?.guests.filter(({ record }) => record?.isPending).length ?? Number.NaN;
  const seen = guests.slice(0, 8).map(({ guest }) => {
    for (let serial = 1; serial <= records; serial += 1)
      fleet.deliver("h1", { kind: "recorded", guest, version: { epoch: 1, serial, host: "h1" }, blocksResume: true });
    fleet.advance(50);
    return pending();
  });
  expect(Math.max(...seen) > 2).toBe(waits);
  fleet.advance(2_000);
  expect(pending()).toBe(0);
});
