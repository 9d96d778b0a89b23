import { expect, test } from "vitest";
import type { Fault } from "../src/faults/faults.ts";
import { directedFleet } from "../src/mutants/directed-fleet.ts";
import type { GuestSpec } from "../src/world/fleet-spec.ts";
import { World } from "../src/world/world.ts";

const crash = (host: number, atMs: number): Fault => ({ kind: "agent-crash", host, atMs, forMs: 300_000 });
const firstGuestStops: Fault = { kind: "guest-crash", guest: 0, atMs: 40_000, forMs: 1 };

/** All guests run on h1, whose agent crashes before the first of them stops. h2 to h4 vote, and h5 does not. */
function afterStop(guests: readonly Partial<GuestSpec>[], faults: readonly Fault[] = []) {
  const fleet = directedFleet([crash(0, 30_000), firstGuestStops, ...faults]);
  const specs = guests.flatMap((own, index) =>
    fleet.guests.map((guest) => ({ ...guest, name: `web${index + 1}`, runsAlreadyOn: [0], ...own })),
  );
  const world = new World({ ...fleet, hosts: 5, guests: specs });
  world.runUntil(65_000);
  expect(world.oracle.violations).toEqual([]);
  const observer = world.machineAt(4);
  return {
    hosts: specs.map(({ name }) => world.oracle.executions.copiesOf(name).map(({ node }) => `h${node + 1}`)[0]),
    seen: observer.agent?.core.summary(observer.now()).extendedLeases?.find((each) => each.host === "h1"),
  };
}

test("a host that does not vote learns of the standby, its stopped guest, and the guest that nobody can take", () => {
  const { hosts, seen } = afterStop([{ eligible: [0, 1] }, { eligible: [0] }]);
  expect(hosts).toEqual([undefined, "h1"]);
  expect(seen).toMatchObject({ isStandby: true, stoppedGuests: ["web1"], unplacedGuests: ["web2"] });
});

test("a host that does not vote learns of a standby whose guests all run", () => {
  const { seen } = afterStop([{ eligible: [], runsAlreadyOn: [] }, { eligible: [0] }]);
  expect(seen).toEqual({ host: "h1", by: ["h2", "h3", "h4"], isStandby: true });
});

test("a pinned guest neither keeps the others from failing over, nor goes unreported when it stops", () => {
  const pinned = { eligible: [0], onIsolated: { kind: "pause", runsIfPinned: true } } as const;
  expect(afterStop([{ eligible: [0, 1] }, pinned]).hosts).toEqual(["h2", "h1"]);
  const { hosts, seen } = afterStop([pinned, { eligible: [0, 1] }]);
  expect(hosts).toEqual([undefined, "h1"]);
  expect(seen?.stoppedGuests).toEqual(["web1"]);
});

test("a peer whose own agent is down does not count as the taker of a healthy guest", () => {
  const guests = [{ eligible: [0, 1] }, { eligible: [0, 2] }];
  expect(afterStop(guests).hosts).toEqual(["h2", "h3"]);
  expect(afterStop(guests, [crash(2, 35_000)]).hosts).toEqual([undefined, "h1"]);
});

test("a held guest is not paused for another one", () => {
  const hold: Fault = { kind: "hold", host: 1, subject: "guest/web2", atMs: 25_000, forMs: 200_000 };
  expect(afterStop([{ eligible: [0, 1] }, { eligible: [0, 1] }], [hold]).hosts).toEqual([undefined, "h1"]);
});

test("the standby does not give up for a guest that policy no longer wants", () => {
  const policy: Fault = { kind: "policy", guest: 0, wanted: "down", atMs: 33_000 };
  const { hosts, seen } = afterStop([{ eligible: [0, 1] }, { eligible: [0, 1] }], [policy]);
  expect(hosts).toEqual([undefined, "h1"]);
  expect(seen?.stoppedGuests).toEqual([]);
});

test("guests whose names fill several datagrams are judged together", () => {
  const guests = (lastMib: number) =>
    [1024, 1024, 1024, lastMib].map((memoryMib, index) => ({
      name: `${index}`.repeat(200),
      eligible: [0, 1],
      memoryMib,
    }));
  const neighbor = { eligible: [1], runsAlreadyOn: [1], memoryMib: 60 * 1024 };
  expect(afterStop([...guests(1024), neighbor]).hosts).toEqual(["h2", "h2", "h2", "h2", "h2"]);
  expect(afterStop([...guests(2048), neighbor]).hosts).toEqual([undefined, "h1", "h1", "h1", "h2"]);
});

test.each(["fleet", "host/h1", "guest/web1"] as const)(
  "a guest fails over once the hold of %s has ended",
  (subject) => {
    const hold = (forMs: number): Fault => ({ kind: "hold", host: 1, subject, atMs: 25_000, forMs });
    expect(afterStop([{ eligible: [0, 1] }], [hold(10_000)]).hosts).toEqual(["h2"]);
    expect(afterStop([{ eligible: [0, 1] }], [hold(200_000)]).hosts).toEqual([undefined]);
  },
);
