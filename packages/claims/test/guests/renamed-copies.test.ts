import { expect, test } from "vitest";
import { SmallFleet } from "../support/small-fleet.ts";
import { promised } from "../support/small-machine.ts";

const hosts = ["h1", "h2", "h3"];

function runRenamed(fleet: SmallFleet, host: string): void {
  const process = { pid: 1, startTicks: 1 };
  fleet.machine(host).domains.set("new", { guest: "new", uuid: "uuid-g", state: "running", process, startedAtMs: 0 });
  fleet.observe(host);
}

function promisedWhileRenamed(isSilent: boolean, rules = {}): SmallFleet {
  const fleet = new SmallFleet({ hosts, rules });
  runRenamed(fleet, "h3");
  fleet.advance(5_000);
  fleet.machine("h3").isPartitioned = isSilent;
  fleet.setPolicy([promised("g")]);
  fleet.advance(60_000);
  return fleet;
}

test.each([false, true])("a guest starts only once its renamed copy has stopped (host is silent: %s)", (isSilent) => {
  const fleet = promisedWhileRenamed(isSilent);
  expect([fleet.running("g"), fleet.running("new")]).toEqual([[], ["h3"]]);
  fleet.machine("h3").isPartitioned = false;
  fleet.machine("h3").domains.delete("new");
  fleet.observe("h3");
  fleet.advanceUntil(() => fleet.running("g").length === 1, 60_000);
});

test("confirm-dead ends the wait for a renamed copy", () => {
  const fleet = promisedWhileRenamed(true);
  fleet.powerOff("h3");
  fleet.deliver("h1", { kind: "operator", command: { kind: "confirm-dead", host: "h3", operator: "ops" } });
  fleet.advanceUntil(() => fleet.running("g").length === 1, 60_000);
});

test("without the wait, a guest runs beside its renamed copy", () => {
  const fleet = promisedWhileRenamed(true, { awaitsRenamedCopy: () => false });
  expect([...fleet.running("g"), ...fleet.running("new")]).toHaveLength(2);
});

test.each([
  ["paused with the rule", {}, "paused"],
  ["left running without the rule", { suspendsRenamedCopy: () => false }, "running"],
])("a renamed copy beside the owner's is %s", (_title, rules, state) => {
  const fleet = new SmallFleet({ hosts, guests: [promised("g")], rules });
  fleet.advance(10_000);
  const owners = fleet.running("g");
  const other = hosts.find((host) => !owners.includes(host)) ?? "";
  runRenamed(fleet, other);
  fleet.advance(500);
  expect(fleet.state(other, "new")).toBe(state);
  fleet.advance(20_000);
  expect([fleet.state(other, "new"), fleet.running("g")]).toEqual([state, owners]);
});

test("a renamed copy that started during a partition is suspended when the partition heals", () => {
  const fleet = new SmallFleet({ hosts });
  fleet.advance(5_000);
  fleet.machine("h3").isPartitioned = true;
  runRenamed(fleet, "h3");
  fleet.setPolicy([promised("g")]);
  fleet.advanceUntil(() => fleet.running("g").length === 1, 60_000);
  fleet.machine("h3").isPartitioned = false;
  fleet.advanceUntil(() => fleet.state("h3", "new") === "paused", 30_000);
});

test.each([
  ["stops before the failover", {}, "paused"],
  ["runs beside the guest without the rule", { suspendsIsolatedCopy: () => false }, "running"],
])("a renamed copy that starts on a host that is cut off %s", (_title, rules, state) => {
  const fleet = new SmallFleet({ hosts, guests: [promised("g")], rules });
  fleet.advance(10_000);
  const [owner = ""] = fleet.running("g");
  fleet.machine(owner).isPartitioned = true;
  fleet.machine(owner).domains.delete("g");
  runRenamed(fleet, owner);
  fleet.advanceUntil(() => fleet.running("g").some((host) => host !== owner), 60_000);
  expect(fleet.state(owner, "new")).toBe(state);
});
