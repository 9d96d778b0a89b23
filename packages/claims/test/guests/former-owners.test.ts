import { expect, test } from "vitest";
import type { PromisedGuest } from "../../src/index.ts";
import { SmallFleet } from "../support/small-fleet.ts";
import { promised } from "../support/small-machine.ts";

const hosts = ["h1", "h2", "h3", "h4", "h5"];

/** `nextStart` waits for the guest's next start and returns the former owners that it is given. */
function steady(change: Partial<PromisedGuest> = {}) {
  const fleet = new SmallFleet({
    hosts,
    voters: hosts,
    guests: [{ ...promised("g"), acquiresDisks: true, ...change }],
  });
  fleet.advanceUntil(() => fleet.running("g").length === 1, 10_000);
  fleet.advance(6_000);
  const [owner = ""] = fleet.running("g");
  const nextStart = (...lost: string[]) => {
    const machines = hosts.map((host) => fleet.machine(host));
    for (const machine of machines) machine.actions = [];
    const starting = () =>
      machines.find(({ name, actions }) => !lost.includes(name) && actions.includes("start-paused g"));
    fleet.advanceUntil(() => starting() !== undefined, 20_000);
    return { host: starting()?.name ?? "", formerOwners: starting()?.agent?.guest("g")?.formerOwners };
  };
  return { fleet, owner, nextStart };
}

test.each([{}, { diskFence: "command" }] as const)(
  "a failover lists the lost host as former owner, and the next failover only the next lost host: %o",
  (change) => {
    const { fleet, owner, nextStart } = steady(change);
    fleet.powerOff(owner);
    const second = nextStart();
    expect(second.formerOwners).toEqual([owner]);
    fleet.advance(6_000);
    expect(fleet.running("g")).toEqual([second.host]);
    expect(fleet.machine(second.host).agent?.guest("g")?.formerOwners).toBeUndefined();
    fleet.powerOff(second.host);
    expect(nextStart().formerOwners).toEqual([second.host]);
  },
);

test("a host that is lost before its first start passes its former owners on", () => {
  const { fleet, owner, nextStart } = steady();
  for (const host of hosts) fleet.machine(host).hanging.add("start-paused");
  fleet.powerOff(owner);
  const second = nextStart();
  fleet.powerOff(second.host);
  expect(nextStart().formerOwners).toEqual([owner, second.host]);
});

test("a host that cannot start the guest passes its former owners on, and is not listed itself", () => {
  const { fleet, owner, nextStart } = steady();
  for (const host of hosts) fleet.machine(host).failing.add("start-paused");
  fleet.powerOff(owner);
  expect(nextStart(nextStart().host).formerOwners).toEqual([owner]);
});

test("a host that has rejoined is no longer listed, because it may run other guests on that storage", () => {
  const { fleet, owner, nextStart } = steady();
  for (const host of hosts) fleet.machine(host).awaits = "disk";
  fleet.machine(owner).isPartitioned = true;
  expect(nextStart(owner).formerOwners).toEqual([owner]);
  fleet.machine(owner).isPartitioned = false;
  fleet.advance(20_000);
  expect(nextStart().formerOwners).toBeUndefined();
});

test("an orderly handover lists no former owner", () => {
  const { fleet, owner, nextStart } = steady();
  fleet.deliver(owner, { kind: "operator", command: { kind: "release", guest: "g" } });
  expect(nextStart(owner).formerOwners).toBeUndefined();
});
