import { expect, test } from "vitest";
import { SmallFleet } from "../support/small-fleet.ts";
import { promised } from "../support/small-machine.ts";

/** A guest's promise as seen where its class guard holds (`here`) and where it does not (`elsewhere`). */
const here = promised("g");
const elsewhere = promised("g", { classMatch: false, eligible: false, guarded: true });

function fleetOf(seen: (host: string) => typeof here): SmallFleet {
  const fleet = new SmallFleet({ hosts: ["h1", "h2", "h3"] });
  for (const host of ["h1", "h2", "h3"]) fleet.setPolicy([seen(host)], host);
  return fleet;
}

test("a copy started on a host where the guest's class guard is false is suspended immediately, then destroyed", () => {
  const fleet = fleetOf((host) => (host === "h3" ? elsewhere : here));
  fleet.advanceUntil(() => fleet.running("g").length === 1, 10_000);
  const [owner] = fleet.running("g");
  fleet.place("h3", "g", "running");
  fleet.observe("h3");
  fleet.advanceUntil(() => fleet.state("h3", "g") === "off", 5_000);
  expect(fleet.machine("h3").actions).toEqual(["suspend g", "destroy g"]);
  expect(fleet.running("g")).toEqual([owner]);
});

test("an owner whose class guard becomes false keeps the guest, pauses it without a lease, and resumes it afterwards", () => {
  const fleet = fleetOf(() => here);
  fleet.advanceUntil(() => fleet.running("g").length === 1, 10_000);
  const owner = fleet.running("g")[0] ?? "";
  fleet.setPolicy([elsewhere]);
  fleet.advance(20_000);
  expect(fleet.running("g")).toEqual([owner]);
  for (const host of ["h1", "h2", "h3"]) fleet.machine(host).isPartitioned = true;
  fleet.advanceUntil(() => fleet.running("g").length === 0, 10_000);
  for (const host of ["h1", "h2", "h3"]) fleet.machine(host).isPartitioned = false;
  fleet.advanceUntil(() => fleet.running("g").length === 1, 20_000);
  expect(fleet.running("g")).toEqual([owner]);
});

test("a guest that stops on an owner whose class guard became false starts on a host that promises it", () => {
  const fleet = fleetOf(() => here);
  fleet.advanceUntil(() => fleet.running("g").length === 1, 10_000);
  const owner = fleet.running("g")[0] ?? "";
  fleet.setPolicy([elsewhere], owner);
  fleet.advance(2_000);
  fleet.machine(owner).domains.delete("g");
  fleet.observe(owner);
  fleet.advanceUntil(() => fleet.running("g").length === 1, 15_000);
  expect(fleet.running("g")).not.toEqual([owner]);
});
