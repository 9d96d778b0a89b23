/** Policy and operators change their minds while hosts are cut off and agents are away: no guest may stay off or paused for it, and none run twice. */
import { expect, test } from "vitest";
import { SmallFleet } from "../support/small-fleet.ts";
import { promised } from "../support/small-machine.ts";

const hosts = ["h1", "h2", "h3"];

function running(mode: "quorum" | "gossip" = "quorum") {
  const fleet = new SmallFleet({ hosts, guests: [promised("g", { mode })] });
  fleet.passUntil(() => fleet.running("g").length === 1, 10_000);
  fleet.pass(2_000);
  return { fleet, owner: fleet.running("g")[0] ?? "" };
}

/** The agent is away for longer than its lease: the dead-man pauses what it protects. */
function agentAway(fleet: SmallFleet, host: string, ms = 12_000): void {
  fleet.stopAgent(host);
  fleet.pass(ms);
  fleet.startAgent(host);
}

test("an owner that is cut off right after gossip mode became quorum pauses its copy before another host starts one", () => {
  const { fleet, owner } = running("gossip");
  // The others have not looked for two seconds who is there.
  fleet.tellsPeers = false;
  fleet.drop = (from, _to, { kind }) => from === owner && kind.startsWith("gossip") && kind !== "gossip-push";
  fleet.setPolicy([promised("g")]);
  fleet.pass(2_500);
  fleet.tellsPeers = true;
  expect(fleet.view(owner)?.guests[0]).toMatchObject({ phase: "adopting", owned: false });
  fleet.machine(owner).cut = true;
  let copies = 1;
  const watch = () => {
    copies = Math.max(copies, fleet.running("g").length);
  };
  fleet.pass(30_000, watch);
  expect(fleet.running("g")).toHaveLength(1);
  expect(fleet.running("g")).not.toEqual([owner]);
  fleet.machine(owner).cut = false;
  fleet.pass(20_000, watch);
  expect(copies).toBe(1);
  expect(fleet.state(owner, "g")).toBe("off");
});

test("a short outage right after gossip mode became quorum costs no memory", () => {
  const { fleet, owner } = running("gossip");
  fleet.setPolicy([promised("g")]);
  fleet.pass(500);
  for (const m of fleet.machines.values()) m.cut = true;
  fleet.passUntil(() => fleet.running("g").length === 0, 6_000);
  for (const m of fleet.machines.values()) m.cut = false;
  fleet.passUntil(() => fleet.running("g").length === 1, 15_000);
  expect(fleet.running("g")).toEqual([owner]);
  expect(fleet.machine(owner).acts).not.toContain("destroy g");
});

test("a guest that policy dropped goes on after its agent was away for longer than the lease", () => {
  const { fleet, owner } = running();
  fleet.setPolicy([]);
  fleet.pass(5_000);
  agentAway(fleet, owner);
  fleet.passUntil(() => fleet.running("g").length === 1, 10_000);
  expect(fleet.running("g")).toEqual([owner]);
  expect(fleet.machine(owner).acts).not.toContain("destroy g");
});

test("a guest that went off while its agent was away, and is promised elsewhere only, starts there", () => {
  const { fleet, owner } = running();
  fleet.setPolicy([], owner);
  fleet.stopAgent(owner);
  fleet.machine(owner).domains.delete("g");
  fleet.pass(1_000);
  fleet.startAgent(owner);
  fleet.passUntil(() => fleet.running("g").length === 1, 20_000);
  expect(fleet.running("g")).not.toEqual([owner]);
});

/** Ten minutes in which every agent says that all have one policy. */
function agree(fleet: SmallFleet, ms: number): void {
  for (let passedMs = 0; passedMs < ms; passedMs += 10_000) {
    for (const host of hosts) fleet.give(host, { kind: "same-policy", everywhere: true });
    fleet.pass(10_000);
  }
}

test("a running guest that no policy has promised for ten minutes is left to libvirt, and adopted as it runs when one promises it again", () => {
  const { fleet, owner } = running();
  fleet.setPolicy([]);
  agree(fleet, 590_000);
  expect(fleet.machine(owner).feed?.guests).toHaveLength(1);
  fleet.machine(owner).trace = [];
  agree(fleet, 20_000);
  expect(fleet.machine(owner).feed?.guests).toEqual([]);
  expect(fleet.machine(owner).store.has("owned/g")).toBe(false);
  for (const m of fleet.machines.values()) m.cut = true;
  fleet.pass(20_000);
  for (const m of fleet.machines.values()) m.cut = false;
  fleet.pass(20_000);
  expect(fleet.running("g")).toEqual([owner]);
  fleet.setPolicy([promised("g")]);
  fleet.pass(20_000, () => expect(fleet.running("g")).toEqual([owner]));
  expect(fleet.view(owner)?.guests[0]?.owned).toBe(true);
  expect(fleet.machine(owner).acts.filter((act) => /suspend|destroy|shutdown/.test(act))).toEqual([]);
});

test("a running guest that one host's policy still promises is kept by its owner", () => {
  const { fleet, owner } = running();
  fleet.setPolicy([], owner);
  fleet.give(owner, { kind: "same-policy", everywhere: false });
  fleet.pass(900_000);
  expect(fleet.machine(owner).feed?.guests).toHaveLength(1);
  expect(fleet.running("g")).toEqual([owner]);
});

test("a running guest whose UUID policy promises under another name is kept by its owner: the new one would start beside it", () => {
  const { fleet, owner } = running();
  fleet.setPolicy([promised("renamed", { uuid: "uuid-g" })]);
  agree(fleet, 900_000);
  expect(fleet.running("g")).toEqual([owner]);
  expect(fleet.running("renamed")).toEqual([]);
});

test("a guest that turned to gossip mode and was stopped there leaves its UUID to the one that policy puts in its place", () => {
  const { fleet } = running();
  fleet.setPolicy([promised("g", { mode: "gossip" })]);
  fleet.pass(3_000);
  fleet.setPolicy([promised("g", { mode: "gossip", wanted: "down" })]);
  fleet.passUntil(() => fleet.running("g").length === 0, 30_000);
  fleet.pass(3_000);
  fleet.setPolicy([promised("renamed", { uuid: "uuid-g" })]);
  fleet.passUntil(() => fleet.running("renamed").length === 1, 30_000);
});

test("a guest that policy dropped, and that an operator starts on a second host, runs on where it was and is stopped there", () => {
  const { fleet, owner } = running();
  fleet.setPolicy([]);
  fleet.pass(5_000);
  const other = hosts.find((host) => host !== owner) ?? "";
  fleet.place(other, "g", "running");
  fleet.passUntil(() => fleet.running("g").length === 1, 1_000);
  fleet.passUntil(() => fleet.state(other, "g") === "off", 15_000);
  expect(fleet.running("g")).toEqual([owner]);
  expect(fleet.machine(owner).acts.filter((act) => /suspend|destroy/.test(act))).toEqual([]);
});

test("a guest that the same policy promises on all hosts but its owner stays claimed, and does not run twice in a partition", () => {
  const fleet = new SmallFleet({ hosts: ["h1", "h2", "h3"], guests: [promised("g")] });
  fleet.pass(10_000);
  const owner = fleet.running("g")[0] ?? "";
  fleet.setPolicy([], owner);
  fleet.give(owner, { kind: "same-policy", everywhere: true });
  fleet.pass(620_000);
  expect(fleet.running("g")).toEqual([owner]);
  fleet.machine(owner).cut = true;
  fleet.pass(30_000);
  expect(fleet.running("g")).toHaveLength(1);
});
