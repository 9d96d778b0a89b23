import { expect, test } from "vitest";
import { SmallFleet } from "../support/small-fleet.ts";
import { promised } from "../support/small-machine.ts";

const hosts = ["h1", "h2", "h3"];
const peers = ["h2", "h3"];

const actionsOf = (fleet: SmallFleet) => hosts.flatMap((host) => fleet.machine(host).actions);
const viewOn = (fleet: SmallFleet, host: string) => fleet.machine(host).agent?.guest("db");

function restartPeers(fleet: SmallFleet): void {
  for (const host of peers) fleet.stopAgent(host);
  for (const host of peers) fleet.startAgent(host);
}

/** Returns a fleet without policy, in which h1 has reported its running domain `db` and is then cut off. */
function afterReport(): SmallFleet {
  const fleet = new SmallFleet({ hosts });
  fleet.place("h1", "db", "running");
  fleet.advance(10_000);
  fleet.machine("h1").isPartitioned = true;
  return fleet;
}

test.each(["running", "paused"] as const)("a %s guest is adopted where it is, although its agent is late", (state) => {
  const fleet = new SmallFleet({ hosts, guests: [promised("db")], off: ["h1"] });
  fleet.place("h1", "db", state);
  fleet.advance(100_000);
  expect(viewOn(fleet, "h2")).toMatchObject({
    awaitedHost: "h1",
    reason: expect.stringMatching(/h1, which has not reported its domains.*berth confirm-dead h1/),
  });
  fleet.powerOn("h1");
  fleet.advanceUntil(() => viewOn(fleet, "h1")?.owned === true, 20_000);
  fleet.advance(5_000);
  expect(actionsOf(fleet).filter((action) => action !== "resume db")).toEqual([]);
  expect(viewOn(fleet, "h2")?.awaitedHost).toBeUndefined();
});

test.each([false, true])("a silent host's last report holds back only its own domains (restart: %s)", (restarts) => {
  const fleet = afterReport();
  if (restarts) restartPeers(fleet);
  fleet.setPolicy([promised("db"), promised("web")]);
  fleet.advance(100_000);
  expect(fleet.running("db")).toEqual(["h1"]);
  expect(fleet.running("web")).toHaveLength(1);
  expect(viewOn(fleet, "h3")?.reason).toContain("h1, which last reported a copy of it");
});

test("a host's advert is no report until the adverts of its domains have arrived", () => {
  const fleet = new SmallFleet({ hosts, guests: [promised("db")], off: ["h1"] });
  fleet.machine("h1").policy = [];
  fleet.place("h1", "db", "running");
  fleet.drop = (_from, _to, message) =>
    message.kind === "gossip-push" && message.entries.some(({ body }) => body?.kind === "guest");
  fleet.powerOn("h1");
  fleet.advance(60_000);
  const received = fleet.machine("h2").agent?.gossipEntries(fleet.now()) ?? [];
  expect(received.flatMap(({ entry }) => (entry.origin === "h1" ? entry.key : []))).toEqual(["host"]);
  expect(actionsOf(fleet)).toEqual([]);
});

test("a copy that an operator starts during the wait stays paused", () => {
  const fleet = afterReport();
  fleet.setPolicy([promised("db")]);
  fleet.advance(30_000);
  fleet.place("h2", "db", "running");
  fleet.advance(30_000);
  expect([fleet.state("h1", "db"), fleet.state("h2", "db")]).toEqual(["running", "paused"]);
});

test("a guest that the fleet has created starts although a host has never reported", () => {
  const guests = [promised("db"), promised("web", { hasNoEarlierCopy: true })];
  const fleet = new SmallFleet({ hosts, guests, off: ["h1"] });
  fleet.advance(30_000);
  expect([fleet.running("db").length, fleet.running("web").length]).toEqual([0, 1]);
});

test.each([
  ["has never reported", () => new SmallFleet({ hosts, off: ["h1"] })],
  ["has reported the guest", afterReport],
])("confirm-dead ends the wait for a host that %s, also for later agent runs", (_, create) => {
  const fleet = create();
  fleet.powerOff("h1");
  fleet.setPolicy([promised("db")]);
  fleet.advance(30_000);
  expect(fleet.running("db")).toEqual([]);
  fleet.deliver("h2", { kind: "operator", command: { kind: "confirm-dead", host: "h1", operator: "ops" } });
  fleet.advance(10_000);
  expect(fleet.running("db")).toHaveLength(1);
  restartPeers(fleet);
  fleet.setPolicy([promised("db"), promised("web")]);
  fleet.advance(30_000);
  expect(fleet.running("web")).toHaveLength(1);
});

function replaceMachine(fleet: SmallFleet, machine: string): void {
  fleet.powerOff("h1");
  fleet.hardware.set("h1", machine);
  fleet.machine("h1").isPartitioned = false;
  fleet.powerOn("h1");
}

test.each(["confirm-dead", "its own next report"])("a machine's report outlasts that of its clone until %s", (end) => {
  const fleet = afterReport();
  replaceMachine(fleet, "clone");
  fleet.advance(10_000);
  restartPeers(fleet);
  fleet.setPolicy([promised("db"), promised("web")]);
  fleet.advance(100_000);
  expect([fleet.running("db").length, fleet.running("web").length]).toEqual([0, 1]);
  expect(viewOn(fleet, "h2")?.reason).toContain("another machine that reported it as h1");
  if (end === "confirm-dead") {
    fleet.powerOff("h1");
    fleet.advance(10_000);
    fleet.deliver("h2", { kind: "operator", command: { kind: "confirm-dead", host: "h1", operator: "ops" } });
  } else replaceMachine(fleet, "h1");
  fleet.advanceUntil(() => fleet.running("db").length === 1, 30_000);
});

test("a host with new hardware adopts a guest that it runs again", () => {
  const fleet = afterReport();
  replaceMachine(fleet, "new");
  fleet.place("h1", "db", "running");
  fleet.advance(10_000);
  fleet.setPolicy([promised("db")]);
  fleet.advanceUntil(() => viewOn(fleet, "h1")?.owned === true, 20_000);
  expect(actionsOf(fleet)).toEqual([]);
});

test("removing the host ends the wait", () => {
  const fleet = new SmallFleet({ hosts, guests: [promised("db")], off: ["h1"] });
  fleet.advance(30_000);
  const members = peers.map((host) => ({ host, hypervisor: true, classes: [] }));
  for (const host of peers) fleet.deliver(host, { kind: "members", hosts: members });
  fleet.advance(5_000);
  expect(fleet.running("db")).toHaveLength(1);
});

test("a claimed guest fails over from a host whose report nobody has, as after an upgrade", () => {
  const fleet = new SmallFleet({ hosts });
  fleet.place("h1", "db", "running");
  fleet.advance(2_000);
  fleet.setPolicy([promised("db")]);
  fleet.advanceUntil(() => viewOn(fleet, "h1")?.owned === true, 20_000);
  fleet.powerOff("h1");
  for (const host of peers) fleet.machine(host).store.delete("domain-reports");
  restartPeers(fleet);
  fleet.advance(20_000);
  expect(fleet.running("db")).toHaveLength(1);
});
