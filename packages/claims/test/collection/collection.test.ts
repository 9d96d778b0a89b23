import { expect, test } from "vitest";
import type { CollectStep } from "../../src/formats/collect-messages.ts";
import type { Message } from "../../src/index.ts";
import { SmallFleet, type SmallFleetInit } from "../support/small-fleet.ts";
import { configuration, promised } from "../support/small-machine.ts";

const voters = ["h1", "h2", "h3"];
const hosts = [...voters, "h4"];
const ampleMs = 60_000;
const stays = promised("stays", { disks: ["kept"] });
const g = promised("g", { disks: ["d"] });
const ofStays = ["disk/kept", "stays", "uuid/uuid-stays"];
const all = ["disk/d", "disk/kept", "g", "stays", "uuid/uuid-g", "uuid/uuid-stays"];
const collected = [...ofStays, "floor/"].sort();

/** `g` ran on h4, was shut down and was removed from policy. No host has sent a `remains` event yet. */
function retired(init: Partial<SmallFleetInit> = {}): SmallFleet {
  const fleet = new SmallFleet({ hosts, guests: [stays], retentionMs: 1_000, ...init });
  fleet.setPolicy([stays, { ...g, eligible: false, classMatch: false }]);
  fleet.setPolicy([stays, g], "h4");
  fleet.advanceUntil(() => fleet.running("g").length === 1 && fleet.running("stays").length === 1, 20_000);
  fleet.setPolicy([stays, { ...g, wanted: "down" }]);
  fleet.advance(5_000);
  fleet.setPolicy([stays]);
  return fleet;
}

function reportRemains(fleet: SmallFleet, on: readonly string[] = hosts, guests: readonly string[] = []): void {
  for (const host of on) fleet.deliver(host, { kind: "remains", guests });
}

function registers(fleet: SmallFleet, host: string): readonly string[] {
  const records = [...fleet.machine(host).store.values()];
  return records.flatMap((record) => (record.kind === "voter-register" ? [record.guest] : [])).sort();
}

function expectRegisters(fleet: SmallFleet, names: readonly string[]): void {
  fleet.advance(ampleMs);
  for (const host of voters) expect(registers(fleet, host), host).toEqual(names);
}

function epochOnReturn(fleet: SmallFleet): number | undefined {
  fleet.setPolicy([stays, g]);
  fleet.advanceUntil(() => fleet.running("g").length === 1, 30_000);
  return fleet.machine(fleet.running("g")[0] ?? "").agent?.guest("g")?.claim?.epoch;
}

const isStep = (message: Message, step: CollectStep) =>
  message.kind === "collect" && message.step === step && message.registers.some(({ guest }) => guest === "g");

test("the registers of a former guest, its UUID and its disk are deleted, and it returns as a new guest", () => {
  const fleet = retired();
  reportRemains(fleet);
  expectRegisters(fleet, collected);
  expect(epochOnReturn(fleet)).toBe(1);
});

test("a stop is deleted on every host with the register of its guest, and no other stop is", () => {
  const fleet = retired();
  const stopped = () => hosts.map((host) => fleet.view(host)?.stops?.map(({ guest }) => guest));
  for (const guest of ["g", "stays"])
    fleet.deliver("h4", { kind: "operator", command: { kind: "stop", guest, by: "ann", stamp: 1 } });
  fleet.advance(ampleMs);
  expect(stopped()).toEqual(hosts.map(() => ["g", "stays"]));
  reportRemains(fleet);
  expectRegisters(fleet, collected);
  expect(stopped()).toEqual(hosts.map(() => ["stays"]));
  for (const host of hosts) expect(fleet.machine(host).store.get("stops")?.value).toHaveLength(1);
  expect(epochOnReturn(fleet)).toBe(1);
});

test.each([
  ["starts a returning guest that it ran last", false, ["h4"]],
  ["does not start a new guest with the name of a deleted one", true, []],
])("a cordoned host %s", (_, isDeleted, running) => {
  const fleet = retired();
  if (isDeleted) reportRemains(fleet);
  expectRegisters(fleet, isDeleted ? collected : all);
  for (const host of hosts) fleet.deliver(host, { kind: "operator", command: { kind: "cordon" } });
  fleet.setPolicy([stays, g]);
  fleet.advance(ampleMs);
  expect(fleet.running("g")).toEqual(running);
});

test("register deletion does not wait for an observer", () => {
  const members = [...hosts, "laptop"].map((host) => ({
    host,
    classes: [],
    ...(host === "laptop" ? { hypervisor: false, observer: true } : { hypervisor: true }),
  }));
  const fleet = retired({ members });
  reportRemains(fleet);
  expectRegisters(fleet, collected);
});

test.each<[string, (fleet: SmallFleet) => void]>([
  ["has a state record or a domain of the guest", (fleet) => reportRemains(fleet, ["h4"], ["g"])],
  ["still promises the guest", (fleet) => fleet.setPolicy([stays, { ...g, wanted: "down" }], "h4")],
  ["has a paused copy", (fleet) => fleet.place("h4", "g", "paused")],
  ["is off", (fleet) => fleet.powerOff("h4")],
  ["has restarted and not yet listed its leftover guest state", (fleet) => fleet.startAgent("h4")],
  [
    "cannot read its policy",
    (fleet) => {
      fleet.machine("h4").policy = undefined;
      fleet.startAgent("h4");
      reportRemains(fleet);
    },
  ],
  [
    "cannot reach its hypervisor",
    (fleet) => fleet.deliver("h4", { kind: "capacity", weight: 1, memoryFreeKib: 1, hypervisorUp: false }),
  ],
  [
    "knows a member that the voters do not",
    (fleet) => {
      const listed = [...hosts, "h5"].map((host) => ({ host, hypervisor: true, classes: [] }));
      fleet.deliver("h4", { kind: "members", hosts: listed });
    },
  ],
  [
    "runs a release without register deletion",
    (fleet) => {
      fleet.drop = (_from, to, { kind }) => to === "h4" && kind === "collect";
    },
  ],
])("no register is written or deleted while a non-voting member %s", (_what, change) => {
  const fleet = retired();
  reportRemains(fleet);
  change(fleet);
  expectRegisters(fleet, all);
  expect(fleet.messages.filter(({ message }) => isStep(message, "promise"))).toEqual([]);
});

test("guest state that appears during a deletion round stops the round before the value is erased", () => {
  const fleet = retired();
  reportRemains(fleet);
  fleet.drop = (_from, _to, message) => {
    if (isStep(message, "promise")) fleet.at(1, () => reportRemains(fleet, ["h4"], ["g"]));
    return false;
  };
  expectRegisters(fleet, all);
  expect(epochOnReturn(fleet)).toBe(3);
});

test.each(["erase", "clear", "delete"] as const)(
  "a guest that is claimed before a delayed %s step keeps its claim",
  (step) => {
    const fleet = retired();
    reportRemains(fleet);
    const late: { from: string; to: string; message: Message }[] = [];
    fleet.drop = (from, to, message) => isStep(message, step) && late.push({ from, to, message }) > 0;
    fleet.advanceUntil(() => late.length > 0, ampleMs);
    const epoch = epochOnReturn(fleet);
    const [owner] = fleet.running("g");
    for (const { from, to, message } of late) fleet.deliver(to, { kind: "message", from, message });
    for (const host of voters)
      expect(fleet.machine(host).store.get("voter-register/g")).toMatchObject({ value: { value: { owner, epoch } } });
  },
);

test("a delayed ACCEPT does not restore a deleted claim, even after the voters have restarted", () => {
  const fleet = retired();
  const accepts = fleet.messages.filter(
    ({ message }) => message.kind === "accept" && message.values.some(({ guest }) => guest === "g"),
  );
  expect(accepts.length).toBeGreaterThan(0);
  reportRemains(fleet);
  fleet.advance(ampleMs);
  for (const host of voters) fleet.startAgent(host);
  for (const { from, to, message } of accepts) fleet.deliver(to, { kind: "message", from, message });
  for (const host of voters) expect(registers(fleet, host)).toEqual(collected);
});

test("a voter that missed the release also deletes its old claim", () => {
  const fleet = new SmallFleet({ hosts, guests: [stays, g], retentionMs: 1_000 });
  fleet.advanceUntil(() => fleet.running("g").length === 1 && fleet.running("stays").length === 1, 20_000);
  const laggard = voters.find((host) => host !== fleet.running("g")[0]) ?? "";
  fleet.drop = (_from, to, { kind }) => to === laggard && kind === "accept";
  fleet.setPolicy([stays, { ...g, wanted: "down" }]);
  fleet.advance(5_000);
  expect(fleet.machine(laggard).store.get("voter-register/g")).toMatchObject({ value: { value: { epoch: 1 } } });
  fleet.setPolicy([stays]);
  reportRemains(fleet);
  expectRegisters(fleet, collected);
});

test("a claim that was never released is deleted once its incarnation has ended, and not before", () => {
  const fleet = new SmallFleet({ hosts, guests: [], retentionMs: 1_000 });
  fleet.setPolicy([g], "h4");
  fleet.advanceUntil(() => fleet.running("g").length === 1, 20_000);
  fleet.setPolicy([]);
  // Simulate an agent that crashed after the claim was chosen but before it was persisted locally.
  fleet.machine("h4").domains.delete("g");
  fleet.machine("h4").store.delete("owned/g");
  fleet.machine("h4").feed = undefined;
  fleet.startAgent("h4");
  reportRemains(fleet);
  expectRegisters(fleet, ["disk/d", "g", "uuid/uuid-g"]);
  fleet.powerOff("h4");
  fleet.powerOn("h4");
  reportRemains(fleet);
  expectRegisters(fleet, ["floor/"]);
});

test("no register is deleted during a voter change, and the new set resumes deletion", () => {
  const fleet = retired();
  fleet.drop = (_from, _to, message) => message.kind === "propose-config" && message.phase === "accept";
  fleet.deliver("h1", { kind: "operator", command: { kind: "change-voters", voters: fleet.config.voters } });
  fleet.advance(1_000);
  reportRemains(fleet);
  fleet.advance(ampleMs);
  expect(fleet.messages.filter(({ message }) => isStep(message, "promise"))).toEqual([]);
  fleet.drop = () => false;
  expectRegisters(fleet, collected);
  expect(fleet.view("h4")?.config.number).toBe(2);
});

function changeVoters(fleet: SmallFleet, to: readonly string[]): void {
  fleet.deliver("h1", { kind: "operator", command: { kind: "change-voters", voters: configuration(to).voters } });
}

test("a change that was abandoned after copying suspends deletion for ten minutes, and its proposal is then refused", () => {
  const fleet = retired();
  const proposals: Message[] = [];
  fleet.drop = (_from, _to, message) => {
    if (message.kind === "propose-config" && message.phase === "prepare") proposals.push(message);
    if (message.kind === "install") fleet.at(0, () => fleet.view("h4") && fleet.stopAgent("h4"));
    return false;
  };
  fleet.deliver("h4", { kind: "operator", command: { kind: "change-voters", voters: fleet.config.voters } });
  fleet.advanceUntil(() => fleet.view("h4") === undefined, 1_000);
  fleet.startAgent("h4");
  reportRemains(fleet);
  expectRegisters(fleet, all);
  fleet.advance(600_000);
  expectRegisters(fleet, collected);
  const [proposal] = proposals;
  if (proposal?.kind !== "propose-config") throw new Error("nothing was proposed");
  const next = { ...fleet.config, number: 2 };
  fleet.deliver("h1", { kind: "message", from: "h4", message: { ...proposal, phase: "accept", next } });
  expect(fleet.messages.at(-1)?.message).toMatchObject({ kind: "propose-config-reply", rejectedBy: { host: "h4" } });
});

test("a voter that leaves the set and returns does not restore registers that were deleted meanwhile", () => {
  const fleet = retired();
  changeVoters(fleet, ["h1"]);
  fleet.advance(ampleMs);
  reportRemains(fleet);
  fleet.advance(ampleMs);
  expect([registers(fleet, "h1"), registers(fleet, "h2")]).toEqual([collected, all]);
  reportRemains(fleet, hosts, ["g"]);
  changeVoters(fleet, voters);
  expectRegisters(fleet, collected);
  expect(fleet.view("h2")).toMatchObject({ config: { number: 3 }, voter: { active: true } });
});

test("registers restored by a quorum reset on a former voter are deleted again", () => {
  const fleet = new SmallFleet({ hosts, guests: [], retentionMs: 1_000 });
  fleet.setPolicy([g], "h4");
  fleet.advanceUntil(() => fleet.running("g").length === 1, 20_000);
  changeVoters(fleet, ["h1"]);
  fleet.advance(ampleMs);
  fleet.setPolicy([{ ...g, wanted: "down" }], "h4");
  fleet.advance(5_000);
  fleet.setPolicy([]);
  reportRemains(fleet);
  fleet.advance(ampleMs);
  expect(registers(fleet, "h1")).toEqual(["floor/"]);
  expect(fleet.machine("h2").store.get("voter-register/g")).toMatchObject({ value: { value: { owner: "h4" } } });
  fleet.powerOff("h1");
  const reset = { voters: configuration(["h2"]).voters, deadHosts: ["h1"], operator: "ops", reason: "fire" };
  fleet.deliver("h2", { kind: "operator", command: { kind: "reset-quorum", ...reset } });
  fleet.advance(ampleMs);
  expect(fleet.view("h2")).toMatchObject({ config: { number: 1_001 }, voter: { active: true } });
  expect(registers(fleet, "h2")).toContain("g");
  fleet.powerOn("h1");
  reportRemains(fleet);
  fleet.advance(ampleMs);
  expect(registers(fleet, "h2")).toEqual(["floor/"]);
  expect(fleet.running("g")).toEqual([]);
});
