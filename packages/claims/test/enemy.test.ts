/** Adversarial schedules that try to leave a guest down forever or make it execute twice. */
import { expect, test } from "vitest";
import { type HostId, type Message, profiles } from "../src/index.ts";
import { SmallFleet, type SmallFleetInit } from "./support/small-fleet.ts";
import { promised } from "./support/small-machine.ts";

function settled(init: SmallFleetInit): { fleet: SmallFleet; owner: HostId } {
  const fleet = new SmallFleet(init);
  fleet.advanceUntil(() => fleet.running("g").length === 1, 20_000);
  fleet.advance(3_000);
  return { fleet, owner: fleet.running("g")[0] ?? "" };
}

/** Sends renewals from fake hosts, so that the voters track them. */
function renewAsOthers(fleet: SmallFleet, count: number): void {
  for (const { host: voter } of fleet.config.voters)
    for (let n = 0; n < count; n += 1)
      fleet.deliver(voter, {
        kind: "message",
        from: `gone${n}`,
        message: { kind: "renew", fleet: "f", cfg: 1, life: 1, inc: 1, nonce: `nonce-${n}`, attempt: 1 },
      });
}

/** Returns two hosts and a witness. Only the other host's voter has fenced the owner, which has since reconnected. */
function halfFenced(): { fleet: SmallFleet; owner: HostId; other: HostId } {
  const { fleet, owner } = settled({
    hosts: ["h1", "h2"],
    witnesses: ["w"],
    voters: ["h1", "h2", "w"],
    guests: [promised("g")],
  });
  const other = owner === "h1" ? "h2" : "h1";
  fleet.machine(owner).isPartitioned = true;
  fleet.drop = (_from, to, message: Message) => message.kind === "fence" && to === "w";
  fleet.advanceUntil(() => fleet.machine(other).notes.some((n) => n.code === "HOST_FENCED"), 15_000);
  fleet.machine(owner).isPartitioned = false;
  fleet.advance(1_500);
  fleet.drop = () => false;
  fleet.advanceUntil(() => fleet.running("g").includes(owner), 5_000);
  return { fleet, owner, other };
}

test("a host that one voter has fenced gives up its incarnation when another voter is lost", () => {
  const { fleet, owner } = halfFenced();
  fleet.powerOff("w");
  fleet.advanceUntil(() => fleet.running("g").length === 0, 5_000);
  let maxCopies = 0;
  fleet.advance(30_000, () => {
    maxCopies = Math.max(maxCopies, fleet.running("g").length);
  });
  expect(maxCopies).toBe(1);
  expect(fleet.running("g")).toHaveLength(1);
  expect(fleet.view(owner)?.inc).toBe(2);
  expect(fleet.machine(owner).notes.map((n) => n.code)).toContain("INCARNATION_GIVEN_UP");
});

test("a host that one voter has fenced keeps its incarnation and its guest's memory if the lost voter returns in time", () => {
  const { fleet, owner, other } = halfFenced();
  fleet.setPolicy([promised("g", { eligible: false })], other);
  const { process } = fleet.machine(owner).domains.get("g") ?? {};
  fleet.machine("w").isPartitioned = true;
  fleet.advance(7_000);
  expect(fleet.state(owner, "g")).toBe("paused");
  fleet.machine("w").isPartitioned = false;
  fleet.advance(5_000);
  expect(fleet.view(owner)?.inc).toBe(1);
  expect(fleet.running("g")).toEqual([owner]);
  expect(fleet.machine(owner).domains.get("g")?.process).toEqual(process);
});

test("hosts that left the fleet long ago do not delay the failover from a host that dies now", () => {
  const fleet = new SmallFleet({
    hosts: ["h1", "h2", "h3", "z1", "z2"],
    voters: ["h1", "h2", "h3"],
    off: ["z1", "z2"],
    guests: [promised("g", { eligible: false })],
  });
  renewAsOthers(fleet, 200);
  fleet.advance(10_000);
  for (const name of ["z1", "z2"]) {
    fleet.machine(name).policy = [promised("g")];
    fleet.powerOn(name);
  }
  fleet.advanceUntil(() => fleet.running("g").length === 1, 15_000);
  fleet.advance(3_000);
  fleet.powerOff(fleet.running("g")[0] ?? "");
  expect(fleet.advanceUntil(() => fleet.running("g").length === 1, 6_500)).toBeLessThan(6_500);
});

test("a guest fails over after its owner is silent for 30 s, even if the voters' lists of late hosts are full", () => {
  const { fleet, owner } = settled({
    hosts: ["h1", "h2", "h3", "h4"],
    voters: ["h1", "h2", "h3"],
    guests: [promised("g")],
  });
  fleet.powerOff(owner);
  fleet.advance(1_000);
  renewAsOthers(fleet, 200);
  expect(fleet.advanceUntil(() => fleet.running("g").length === 1, 45_000)).toBeGreaterThan(20_000);
});

test("a live owner whose gossip is lost is checked at the voters occasionally, and keeps its guest", () => {
  const { fleet, owner } = settled({ hosts: ["h1", "h2", "h3"], guests: [promised("g")] });
  fleet.drop = (from, _to, message) => message.kind.startsWith("gossip-") && from === owner;
  fleet.messages = [];
  let away = 0;
  fleet.advance(150_000, () => {
    if (!fleet.running("g").includes(owner)) away += 1;
  });
  expect(away).toBe(0);
  expect(fleet.view(owner)?.inc).toBe(1);
  const asked = fleet.messages.filter((m) => m.from !== owner && m.message.kind === "prepare");
  expect(asked.length).toBeLessThan(60);
});

test("a confirm-dead whose messages were lost is resent until a majority has it, and counts immediately even during quarantine", () => {
  const { fleet, owner } = settled({
    hosts: ["h1", "h2", "h3", "h4"],
    guests: [promised("g")],
    profile: profiles.wan,
  });
  const operatorHost = ["h1", "h2", "h3", "h4"].find((h) => h !== owner) ?? "";
  fleet.powerOff(owner);
  fleet.advance(1_000);
  fleet.drop = (_from, _to, message) => message.kind === "fence";
  fleet.deliver(operatorHost, { kind: "operator", command: { kind: "confirm-dead", host: owner, operator: "op" } });
  fleet.advance(200);
  fleet.drop = () => false;
  expect(fleet.advanceUntil(() => fleet.running("g").length === 1, 10_000)).toBeLessThan(10_000);
});

test("a confirm-dead that no majority acknowledges within 30 s is abandoned with an alarm", () => {
  const { fleet, owner } = settled({
    hosts: ["h1", "h2", "h3", "h4"],
    voters: ["h1", "h2", "h3"],
    guests: [promised("g")],
  });
  const operatorHost = ["h1", "h2", "h3", "h4"].find((h) => h !== owner) ?? "";
  fleet.drop = (_from, _to, message) => message.kind === "fence";
  for (const name of ["h1", "h2", "h3"]) if (name !== operatorHost) fleet.machine(name).isPartitioned = true;
  fleet.deliver(operatorHost, { kind: "operator", command: { kind: "confirm-dead", host: owner, operator: "op" } });
  fleet.advance(31_000);
  const before = fleet.messages.length;
  expect(fleet.machine(operatorHost).notes.map((n) => n.code)).toContain("CONFIRM_DEAD_UNHEARD");
  fleet.advance(5_000);
  expect(fleet.messages.slice(before).filter((m) => m.message.kind === "fence" && m.from === operatorHost)).toEqual([]);
});

test("a guest removed from policy resumes after a partition, even if its agent restarted before the partition", () => {
  const { fleet, owner } = settled({ hosts: ["h1", "h2", "h3"], guests: [promised("g")] });
  fleet.setPolicy([]);
  fleet.advance(1_000);
  fleet.stopAgent(owner);
  fleet.startAgent(owner);
  fleet.advance(3_000);
  for (const m of fleet.machines.values()) m.isPartitioned = true;
  fleet.advance(6_000);
  expect(fleet.state(owner, "g")).toBe("paused");
  for (const m of fleet.machines.values()) m.isPartitioned = false;
  fleet.advance(10_000);
  expect(fleet.running("g")).toEqual([owner]);
});

test("a copy left paused in gossip mode is not resumed on newer disks after a change to quorum mode", () => {
  const { fleet, owner } = settled({ hosts: ["h1", "h2", "h3"], guests: [promised("g", { mode: "gossip" })] });
  fleet.machine(owner).isPartitioned = true;
  fleet.advanceUntil(() => fleet.running("g").some((h) => h !== owner), 40_000);
  fleet.advance(2_000);
  expect(fleet.state(owner, "g")).toBe("paused");
  const { process } = fleet.machine(owner).domains.get("g") ?? {};
  fleet.setPolicy([promised("g")]);
  fleet.machine(owner).isPartitioned = false;
  let faults = 0;
  fleet.advance(20_000, () => {
    const { state, process: current } = fleet.machine(owner).domains.get("g") ?? {};
    if (fleet.running("g").length > 1 || (state === "running" && current?.pid === process?.pid)) faults += 1;
  });
  expect(faults).toBe(0);
});
