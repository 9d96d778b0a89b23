import { expect, test } from "vitest";
import { Churn, drainAndCheck, leftovers } from "./soak-churn.ts";
import { SoakFleet } from "./soak-fleet.ts";

test("leaves no state behind for 100 deleted guests, and keeps the permanent guest running", {
  timeout: 300_000,
}, async () => {
  await using fleet = new SoakFleet();
  const churn = new Churn(fleet, 20);
  await churn.start();
  const stays = () => fleet.hosts.map(({ hypervisor }) => hypervisor.read().domains.get("stays"));
  const before = stays();
  for (let round = 0; round < 5; round += 1) await churn.addGuests();
  await expect
    .poll(() => leftovers(fleet), { timeout: 60_000 })
    .toContainEqual(expect.stringMatching(/h2: \d+ state records/));
  expect(await drainAndCheck(churn, fleet)).toEqual([]);
  const logged = fleet.hosts.flatMap(({ daemons }) => [...daemons.log("agent"), ...daemons.log("dead-man")]);
  expect(stays(), logged.filter((line) => /stays|LEASE|STALLED/.test(line)).join("\n")).toEqual(before);
});
