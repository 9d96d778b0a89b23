import { expect, test } from "vitest";
import { SmallFleet } from "../support/small-fleet.ts";
import { promised } from "../support/small-machine.ts";

function running() {
  const fleet = new SmallFleet({ hosts: ["h1", "h2", "h3"], guests: [promised("g", { movable: true })] });
  fleet.advance(15_000);
  const [owner = ""] = fleet.running("g");
  const machine = fleet.machine(owner);
  machine.actions = [];
  machine.hanging.add("move").add("cancel-move");
  const move = () => {
    fleet.deliver(owner, { kind: "operator", command: { kind: "move", guest: "g", boots: false } });
    fleet.advance(1_500);
  };
  return { fleet, owner, machine, move };
}

test.each([
  ["recording-disks", "its disks have changed"],
  ["marking-replica", "the other replica of its disk is out of date"],
] as const)("%s cancels a migration immediately", (kind, why) => {
  const { fleet, owner, move } = running();
  move();
  fleet.deliver(owner, { kind, guest: "g" });
  expect(fleet.lastAction(owner)).toMatchObject({ kind: "cancel-move", why });
});

test("a migration waits until changed disks are recorded", () => {
  const { fleet, owner, machine, move } = running();
  fleet.deliver(owner, { kind: "recording-disks", guest: "g" });
  move();
  expect(machine.actions).toEqual([]);
  fleet.deliver(owner, { kind: "recorded", guest: "g", version: { epoch: 1, serial: 2, host: owner } });
  fleet.advance(1_500);
  expect(machine.actions).toEqual(["move g"]);
});
