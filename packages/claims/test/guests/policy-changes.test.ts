/** Policy changes and manual actions during partitions and outages must leave no guest off, paused or running twice. */
import { expect, test } from "vitest";
import { SmallFleet } from "../support/small-fleet.ts";
import { promised } from "../support/small-machine.ts";

const hosts = ["h1", "h2", "h3"];

function running(mode: "quorum" | "gossip" = "quorum") {
  const fleet = new SmallFleet({ hosts, guests: [promised("g", { mode })] });
  fleet.advanceUntil(() => fleet.running("g").length === 1, 10_000);
  fleet.advance(2_000);
  return { fleet, owner: fleet.running("g")[0] ?? "" };
}

/** Stops the agent for longer than its lease, so that the dead-man pauses the protected guests. */
function stopAgentFor(fleet: SmallFleet, host: string, ms = 12_000): void {
  fleet.stopAgent(host);
  fleet.advance(ms);
  fleet.startAgent(host);
}

test("an owner partitioned right after a change from gossip to quorum mode pauses its copy before another host starts the guest", () => {
  const { fleet, owner } = running("gossip");
  // For two seconds, the other hosts get no update on which peers are reachable.
  fleet.reportsPeers = false;
  fleet.drop = (from, _to, { kind }) => from === owner && kind.startsWith("gossip") && kind !== "gossip-push";
  fleet.setPolicy([promised("g")]);
  fleet.advance(2_500);
  fleet.reportsPeers = true;
  expect(fleet.view(owner)?.guests[0]).toMatchObject({ phase: "adopting", owned: false });
  fleet.machine(owner).isPartitioned = true;
  let copies = 1;
  const watch = () => {
    copies = Math.max(copies, fleet.running("g").length);
  };
  fleet.advance(30_000, watch);
  expect(fleet.running("g")).toHaveLength(1);
  expect(fleet.running("g")).not.toEqual([owner]);
  fleet.machine(owner).isPartitioned = false;
  fleet.advance(20_000, watch);
  expect(copies).toBe(1);
  expect(fleet.state(owner, "g")).toBe("off");
});

test("a guest keeps its memory through a short outage right after a change from gossip to quorum mode", () => {
  const { fleet, owner } = running("gossip");
  fleet.setPolicy([promised("g")]);
  fleet.advance(500);
  for (const m of fleet.machines.values()) m.isPartitioned = true;
  fleet.advanceUntil(() => fleet.running("g").length === 0, 6_000);
  for (const m of fleet.machines.values()) m.isPartitioned = false;
  fleet.advanceUntil(() => fleet.running("g").length === 1, 15_000);
  expect(fleet.running("g")).toEqual([owner]);
  expect(fleet.machine(owner).actions).not.toContain("destroy g");
});

test("a guest removed from policy resumes after its agent was down for longer than the lease", () => {
  const { fleet, owner } = running();
  fleet.setPolicy([]);
  fleet.advance(5_000);
  stopAgentFor(fleet, owner);
  fleet.advanceUntil(() => fleet.running("g").length === 1, 10_000);
  expect(fleet.running("g")).toEqual([owner]);
  expect(fleet.machine(owner).actions).not.toContain("destroy g");
});

test("a guest that stopped while its agent was down, and is promised only on other hosts, starts on one of them", () => {
  const { fleet, owner } = running();
  fleet.setPolicy([], owner);
  fleet.stopAgent(owner);
  fleet.machine(owner).domains.delete("g");
  fleet.advance(1_000);
  fleet.startAgent(owner);
  fleet.advanceUntil(() => fleet.running("g").length === 1, 20_000);
  expect(fleet.running("g")).not.toEqual([owner]);
});

/** Advances time by `ms` while every agent reports that all hosts have the same policy. */
function agree(fleet: SmallFleet, ms: number): void {
  for (let passedMs = 0; passedMs < ms; passedMs += 10_000) {
    for (const host of hosts) fleet.deliver(host, { kind: "same-policy", everywhere: true });
    fleet.advance(10_000);
  }
}

test("a running guest becomes unmanaged ten minutes after its removal from policy, and is adopted if it is promised again", () => {
  const { fleet, owner } = running();
  fleet.setPolicy([]);
  agree(fleet, 590_000);
  expect(fleet.machine(owner).feed?.guests).toHaveLength(1);
  fleet.machine(owner).trace = [];
  agree(fleet, 20_000);
  expect(fleet.machine(owner).feed?.guests).toEqual([]);
  expect(fleet.machine(owner).store.has("owned/g")).toBe(false);
  for (const m of fleet.machines.values()) m.isPartitioned = true;
  fleet.advance(20_000);
  for (const m of fleet.machines.values()) m.isPartitioned = false;
  fleet.advance(20_000);
  expect(fleet.running("g")).toEqual([owner]);
  fleet.setPolicy([promised("g")]);
  fleet.advance(20_000, () => expect(fleet.running("g")).toEqual([owner]));
  expect(fleet.view(owner)?.guests[0]?.owned).toBe(true);
  expect(fleet.machine(owner).actions.filter((action) => /suspend|destroy|shutdown/.test(action))).toEqual([]);
});

/** Drops the promise, and cuts off the guest's host that much later. */
function cutOffAfter(droppedMs: number) {
  const { fleet, owner } = running();
  fleet.setPolicy([]);
  agree(fleet, droppedMs - (droppedMs % 10_000));
  fleet.advance(droppedMs % 10_000);
  fleet.machine(owner).isPartitioned = true;
  fleet.advance(30_000);
  return { fleet, owner, others: hosts.filter((host) => host !== owner) };
}

test.each([
  ["after it has left the guest", 620_000, false],
  ["after it has left the guest, and the others restart", 620_000, true],
  ["just as it leaves the guest", 599_900, false],
  ["just as it leaves the guest, and the others restart", 599_900, true],
])("a guest that is promised again waits for a host that is cut off %s", (_, droppedMs, restarts) => {
  const { fleet, owner, others } = cutOffAfter(droppedMs);
  if (restarts) for (const host of others) fleet.startAgent(host);
  for (const host of others) fleet.setPolicy([promised("g")], host);
  fleet.advance(120_000);
  expect(others.map((host) => fleet.state(host, "g"))).toEqual(["off", "off"]);
  expect(JSON.stringify(fleet.view(others[0] ?? "")?.guests)).toContain(`berth confirm-dead ${owner}`);
  fleet.powerOff(owner);
  for (const host of others)
    fleet.deliver(host, { kind: "operator", command: { kind: "confirm-dead", host: owner, operator: "ops" } });
  fleet.advanceUntil(() => fleet.running("g").length === 1, 60_000);
});

test("a guest that is promised again fails over if its silent host was not yet leaving it", () => {
  const { fleet, others } = cutOffAfter(300_000);
  for (const host of others) fleet.setPolicy([promised("g")], host);
  fleet.advance(60_000);
  expect(fleet.running("g")).toEqual([expect.toBeOneOf(others)]);
});

test.each([590_000, 620_000])("a guest fails over as usual once its host has the promise again after %i ms", (ms) => {
  const { fleet, owner } = running();
  fleet.setPolicy([]);
  agree(fleet, ms);
  fleet.setPolicy([promised("g")]);
  fleet.advance(10_000);
  fleet.powerOff(owner);
  fleet.advanceUntil(() => fleet.running("g").length === 1, 30_000);
});

test("the owner keeps a running guest that another host's policy still promises", () => {
  const { fleet, owner } = running();
  fleet.setPolicy([], owner);
  fleet.deliver(owner, { kind: "same-policy", everywhere: false });
  fleet.advance(900_000);
  expect(fleet.machine(owner).feed?.guests).toHaveLength(1);
  expect(fleet.running("g")).toEqual([owner]);
});

test("the owner keeps a running guest whose UUID is promised under another name, so that no second copy starts", () => {
  const { fleet, owner } = running();
  fleet.setPolicy([promised("renamed", { uuid: "uuid-g" })]);
  agree(fleet, 900_000);
  expect(fleet.running("g")).toEqual([owner]);
  expect(fleet.running("renamed")).toEqual([]);
});

test("a guest stopped after a change to gossip mode frees its UUID for the guest that replaces it in policy", () => {
  const { fleet } = running();
  fleet.setPolicy([promised("g", { mode: "gossip" })]);
  fleet.advance(3_000);
  fleet.setPolicy([promised("g", { mode: "gossip", wanted: "down" })]);
  fleet.advanceUntil(() => fleet.running("g").length === 0, 30_000);
  fleet.advance(3_000);
  fleet.setPolicy([promised("renamed", { uuid: "uuid-g" })]);
  fleet.advanceUntil(() => fleet.running("renamed").length === 1, 30_000);
});

test("a guest removed from policy keeps running on its owner, and a manually started second copy is stopped", () => {
  const { fleet, owner } = running();
  fleet.setPolicy([]);
  fleet.advance(5_000);
  const other = hosts.find((host) => host !== owner) ?? "";
  fleet.place(other, "g", "running");
  fleet.advanceUntil(() => fleet.running("g").length === 1, 1_000);
  fleet.advanceUntil(() => fleet.state(other, "g") === "off", 15_000);
  expect(fleet.running("g")).toEqual([owner]);
  expect(fleet.machine(owner).actions.filter((action) => /suspend|destroy/.test(action))).toEqual([]);
});

test("a guest that the same policy promises on all hosts but its owner stays claimed, and does not run twice in a partition", () => {
  const fleet = new SmallFleet({ hosts: ["h1", "h2", "h3"], guests: [promised("g")] });
  fleet.advance(10_000);
  const owner = fleet.running("g")[0] ?? "";
  fleet.setPolicy([], owner);
  fleet.deliver(owner, { kind: "same-policy", everywhere: true });
  fleet.advance(620_000);
  expect(fleet.running("g")).toEqual([owner]);
  fleet.machine(owner).isPartitioned = true;
  fleet.advance(30_000);
  expect(fleet.running("g")).toHaveLength(1);
});
