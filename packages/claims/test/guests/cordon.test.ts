import { expect, test } from "vitest";
import type { OperatorCommand, PromisedGuest } from "../../src/index.ts";
import { SmallFleet } from "../support/small-fleet.ts";
import { promised } from "../support/small-machine.ts";

function settled(change: Partial<PromisedGuest> = {}) {
  const hosts = ["h1", "h2"];
  const fleet = new SmallFleet({ hosts, witnesses: ["w"], voters: [...hosts, "w"], guests: [promised("g", change)] });
  fleet.advanceUntil(() => fleet.running("g").length === 1, 20_000);
  fleet.advance(6_000);
  const [owner = ""] = fleet.running("g");
  return {
    fleet,
    owner,
    other: owner === "h1" ? "h2" : "h1",
    command(host: string, command: OperatorCommand) {
      fleet.deliver(host, { kind: "operator", command });
      fleet.advance(2_000);
    },
    reboot(host: string) {
      fleet.powerOff(host);
      fleet.powerOn(host);
    },
    after(ms: number, guest = "g") {
      fleet.advance(ms);
      return fleet.running(guest);
    },
  };
}

test("a cordoned host keeps its guest and restarts it after a crash and a reboot, but gets no new one", () => {
  const { fleet, owner, other, command, reboot, after } = settled();
  command(owner, { kind: "cordon" });
  expect([after(10_000), fleet.machine(owner).actions.filter((action) => action.startsWith("shutdown"))]).toEqual([
    [owner],
    [],
  ]);
  fleet.machine(owner).domains.delete("g");
  expect(after(15_000)).toEqual([owner]);
  reboot(owner);
  expect(after(30_000)).toEqual([owner]);
  const names = ["a", "b", "c", "d"];
  fleet.setPolicy(["g", ...names].map((name) => promised(name)));
  fleet.advance(15_000);
  expect(names.flatMap((name) => fleet.running(name))).toEqual(names.map(() => other));
});

test.each(["quorum", "gossip"] as const)(
  "no guest fails over to a cordoned host until the cordon ends (%s)",
  (mode) => {
    const { fleet, owner, other, command, reboot, after } = settled({ mode });
    command(other, { kind: "cordon" });
    reboot(other);
    fleet.advance(15_000);
    fleet.powerOff(owner);
    expect(after(40_000)).toEqual([]);
    command(other, { kind: "uncordon" });
    expect(after(15_000)).toEqual([other]);
    reboot(other);
    expect(fleet.view(other)?.cordoned).toBeUndefined();
  },
);

test("a cordoned host is not a destination for a drain", () => {
  const { owner, other, command, after } = settled();
  command(other, { kind: "cordon" });
  command(owner, { kind: "drain-terms", terms: { live: [], down: [] } });
  command(owner, { kind: "drain" });
  expect(after(15_000)).toEqual([owner]);
});

test("a cordon outlasts a drain, and keeps out a guest that has moved to another host", () => {
  const { fleet, owner, other, command, reboot, after } = settled();
  command(owner, { kind: "cordon" });
  command(owner, { kind: "drain" });
  expect(after(15_000)).toEqual([other]);
  reboot(owner);
  command(owner, { kind: "undrain" });
  expect([after(15_000), fleet.view(owner)?.cordoned]).toEqual([[other], true]);
  command(other, { kind: "drain-terms", terms: { live: [], down: "all" } });
  command(other, { kind: "drain" });
  expect(after(30_000)).toEqual([]);
});

test.each(["quorum", "gossip"] as const)(
  "a cordoned host restarts a guest that its own drain left without a host (%s)",
  (mode) => {
    const { owner, other, command, reboot, after } = settled({ mode });
    for (const host of [owner, other]) command(host, { kind: "cordon" });
    command(owner, { kind: "drain-terms", terms: { live: [], down: "all" } });
    command(owner, { kind: "drain" });
    expect(after(10_000)).toEqual([]);
    reboot(owner);
    command(owner, { kind: "undrain" });
    expect(after(40_000)).toEqual([owner]);
  },
);

test("an operator can still take a guest over on a cordoned host", () => {
  const { fleet, owner, other, command, after } = settled();
  command(other, { kind: "cordon" });
  fleet.powerOff(owner);
  expect(after(30_000)).toEqual([]);
  command(other, { kind: "claim", guest: "g" });
  expect(after(10_000)).toEqual([other]);
});

const stopOrder = (forMs?: number): OperatorCommand => ({
  kind: "stop",
  guest: "g",
  by: "ann",
  stamp: 1,
  ...(forMs !== undefined && { forMs }),
});

test("a cordon keeps a guest that was stopped on its host before, also across a reboot", () => {
  const { fleet, owner, other, command, reboot, after } = settled();
  command(other, stopOrder());
  reboot(owner);
  fleet.advance(15_000);
  for (const host of [owner, other]) command(host, { kind: "cordon" });
  command(other, stopOrder(0));
  expect(after(20_000)).toEqual([owner]);
  expect(fleet.machine(other).store.get("cordon")?.value).toEqual([]);
});

test("a cordon does not keep a stopped guest that has run on another host since", () => {
  const { fleet, owner, other, command, after } = settled();
  command(other, stopOrder());
  command(owner, { kind: "drain" });
  command(other, stopOrder(0));
  expect(after(15_000)).toEqual([other]);
  command(other, stopOrder());
  command(owner, { kind: "undrain" });
  command(owner, { kind: "cordon" });
  fleet.powerOff(other);
  command(owner, stopOrder(0));
  expect(after(30_000)).toEqual([]);
});

test("a cordon keeps every guest that policy has shut down on its host", () => {
  const names = ["a", "b"];
  const fleet = new SmallFleet({ hosts: ["h1"], guests: names.map((name) => promised(name)) });
  fleet.advance(15_000);
  fleet.setPolicy(names.map((name) => promised(name, { wanted: "down" })));
  fleet.advance(5_000);
  fleet.deliver("h1", { kind: "operator", command: { kind: "cordon" } });
  fleet.setPolicy(names.map((name) => promised(name)));
  fleet.advance(15_000);
  expect(names.flatMap((name) => fleet.running(name))).toEqual(["h1", "h1"]);
});
