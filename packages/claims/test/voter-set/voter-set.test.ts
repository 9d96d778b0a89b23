import { expect, test } from "vitest";
import { applyRecord, type Configuration, type HostId, type OperatorCommand } from "../../src/index.ts";
import { SmallFleet } from "../support/small-fleet.ts";
import { promised } from "../support/small-machine.ts";

const hosts = ["h1", "h2", "h3", "h4", "h5"];
const voters = (names: readonly HostId[], disk = "disk") => names.map((host) => ({ voter: `${disk}-${host}`, host }));

/** Returns five hosts with voters on h1 to h3, and empty voter disks on h4 and h5. */
function settled(change: Partial<ConstructorParameters<typeof SmallFleet>[0]> = {}): {
  fleet: SmallFleet;
  owner: string;
} {
  const fleet = new SmallFleet({ hosts, guests: [promised("g")], ...change });
  for (const name of ["h4", "h5"]) {
    if (!fleet.machines.has(name)) continue;
    applyRecord(fleet.machine(name).store, { kind: "voter-disk", value: { voter: `disk-${name}` } });
    fleet.stopAgent(name);
    fleet.startAgent(name);
  }
  fleet.advanceUntil(() => fleet.running("g").length === 1, 15_000);
  fleet.advance(6_000);
  return { fleet, owner: fleet.running("g")[0] ?? "" };
}

const numberAt = (fleet: SmallFleet, host: HostId) => fleet.view(host)?.config.number;

test("the voter set changes by seal, copy and activation without pausing the guest", () => {
  const { fleet, owner } = settled();
  let paused = false;
  fleet.deliver("h5", { kind: "operator", command: { kind: "change-voters", voters: voters(["h1", "h4", "h5"]) } });
  fleet.advance(20_000, () => {
    if (fleet.running("g").join() !== owner) paused = true;
  });
  expect(paused).toBe(false);
  for (const host of hosts) expect(numberAt(fleet, host)).toBe(2);
  expect(fleet.view("h4")?.voter).toMatchObject({ active: true, quarantineMs: 0 });
  expect(fleet.view("h2")?.voter).toMatchObject({ active: false, sealed: true });
  expect(fleet.machine("h4").store.get("voter-register/g")).toMatchObject({ value: { value: { owner } } });
});

test("new voters begin with a quarantine of a full lease length", () => {
  const { fleet } = settled();
  fleet.deliver("h5", { kind: "operator", command: { kind: "change-voters", voters: voters(["h1", "h4", "h5"]) } });
  fleet.advanceUntil(() => fleet.view("h4")?.voter?.active === true, 3_000);
  expect(fleet.view("h4")?.voter?.quarantineMs).toBeGreaterThan(5_000);
});

test("after a voter change, failover works with the new voters and without the old ones", () => {
  const { fleet, owner } = settled();
  fleet.deliver("h5", { kind: "operator", command: { kind: "change-voters", voters: voters(["h1", "h4", "h5"]) } });
  fleet.advance(10_000);
  for (const host of ["h2", "h3"]) if (host !== owner) fleet.powerOff(host);
  fleet.powerOff(owner);
  fleet.advanceUntil(() => fleet.running("g").length === 1, 20_000);
});

test("a new voter that was off during the change gets its copy when it returns, and then counts toward the quorum", () => {
  const { fleet } = settled();
  fleet.powerOff("h4");
  fleet.deliver("h1", { kind: "operator", command: { kind: "change-voters", voters: voters(["h1", "h2", "h4"]) } });
  fleet.advanceUntil(() => numberAt(fleet, "h1") === 2 && fleet.view("h2")?.voter?.active === true, 5_000);
  fleet.advance(10_000);
  fleet.powerOn("h4");
  fleet.advanceUntil(() => fleet.view("h4")?.voter?.active === true, 15_000);
  fleet.advance(8_000);
  fleet.powerOff("h2");
  fleet.advanceUntil(() => fleet.running("g").length === 1, 20_000);
});

/** h3 returns after a change to the same voters, so that no voter has the sealed state any more. */
function missedChange(init: Parameters<typeof settled>[0], restartsCoordinator = true): SmallFleet {
  const { fleet } = settled(init);
  fleet.powerOff("h3");
  fleet.advance(20_000);
  fleet.deliver("h5", { kind: "operator", command: { kind: "change-voters", voters: voters(["h1", "h2", "h3"]) } });
  fleet.advanceUntil(() => numberAt(fleet, "h5") === 2, 5_000);
  fleet.advance(10_000);
  if (restartsCoordinator) {
    fleet.stopAgent("h5");
    fleet.startAgent("h5");
  }
  fleet.powerOn("h3");
  fleet.advance(5_000);
  return fleet;
}

test.each([
  ["hypervisor", {}],
  ["witness", { hosts: ["h1", "h2", "h4", "h5"], witnesses: ["h3"], voters: ["h1", "h2", "h3"] }],
])("a voter on a %s whose copy was lost repeats the change once, and no guest pauses", (_, init) => {
  const fleet = missedChange(init);
  const [owner] = fleet.running("g");
  fleet.advance(120_000, () => expect(fleet.running("g")).toEqual([owner]));
  expect(fleet.view("h3")).toMatchObject({ config: { number: 3 }, voter: { active: true } });
  expect(fleet.machine("h3").store.get("voter-register/g")).toMatchObject({ value: { value: { owner } } });
  fleet.powerOff(owner === "h1" ? "h2" : "h1");
  fleet.advance(30_000, () => expect(fleet.running("g")).toEqual([owner]));
});

test("without the repetition, a voter whose copy was lost never serves again", () => {
  const fleet = missedChange({ rules: { repeatsMissedChange: () => false } });
  fleet.advance(120_000);
  expect(fleet.view("h3")?.voter?.active).toBe(false);
});

test("a change is not repeated while its coordinator has the copy", () => {
  const fleet = missedChange({}, false);
  fleet.advance(120_000);
  expect(fleet.view("h3")).toMatchObject({ config: { number: 2 }, voter: { active: true } });
});

test.each([
  ["keeps running", false],
  ["restarts", true],
])("a voter that missed a reset-quorum gets the registers if its agent %s, and no guest pauses", (_, restarts) => {
  const { fleet } = settled();
  for (const host of ["h2", "h3"]) fleet.powerOff(host);
  fleet.advance(20_000);
  fleet.drop = (_from, to, { kind }) => to === "h5" && (kind === "install" || kind === "activate");
  const reset = { voters: voters(["h1", "h4", "h5"]), deadHosts: ["h2", "h3"], operator: "ada", reason: "flood" };
  fleet.deliver("h1", { kind: "operator", command: { kind: "reset-quorum", ...reset } });
  fleet.advanceUntil(() => fleet.running("g").length === 1, 30_000);
  for (const host of restarts ? ["h1", "h5"] : ["h1"]) {
    fleet.stopAgent(host);
    fleet.startAgent(host);
  }
  fleet.drop = () => false;
  expect(fleet.view("h5")).toMatchObject({ config: { number: 1_001 }, voter: { active: false } });
  const [owner] = fleet.running("g");
  fleet.advance(60_000, () => expect(fleet.running("g")).toEqual([owner]));
  expect(fleet.view("h5")).toMatchObject({ config: { number: 1_002 }, voter: { active: true } });
  expect(fleet.machine("h5").store.get("voter-register/g")).toMatchObject({ value: { value: { owner } } });
  expect(fleet.machine("h5").store.get("voter-host/h2")).toMatchObject({ value: { fenced: 1_000_001 } });
  fleet.powerOff(owner === "h1" ? "h4" : "h1");
  fleet.advance(15_000, () => expect(fleet.running("g")).toEqual([owner]));
});

test("two competing voter changes cannot both win", () => {
  const { fleet } = settled();
  fleet.deliver("h1", { kind: "operator", command: { kind: "change-voters", voters: voters(["h1", "h2", "h4"]) } });
  fleet.deliver("h5", { kind: "operator", command: { kind: "change-voters", voters: voters(["h3", "h4", "h5"]) } });
  fleet.advance(20_000);
  const sets = new Set(hosts.map((h) => JSON.stringify(fleet.view(h)?.config.voters)));
  expect(sets.size).toBe(1);
  expect(hosts.map((h) => numberAt(fleet, h))).toEqual([2, 2, 2, 2, 2]);
  expect(fleet.running("g")).toHaveLength(1);
});

test("another host completes a voter change whose coordinator dies midway", () => {
  const { fleet, owner } = settled();
  const coordinator = hosts.find((h) => h !== owner && h !== "h4" && h !== "h5") ?? "";
  fleet.drop = (from, _to, message) =>
    from === coordinator && (message.kind === "activate" || (message.kind === "install" && message.pageNumber > 0));
  fleet.deliver(coordinator, {
    kind: "operator",
    command: { kind: "change-voters", voters: voters(["h1", "h4", "h5"]) },
  });
  fleet.advance(500);
  fleet.powerOff(coordinator);
  fleet.advanceUntil(() => fleet.view("h4")?.voter?.active === true, 20_000);
  fleet.advance(10_000);
  expect(fleet.running("g")).toHaveLength(1);
});

test("a host stops completing a voter change once the new voters grant it a lease, even if the old voters are gone", () => {
  const { fleet } = settled();
  fleet.deliver("h5", { kind: "operator", command: { kind: "change-voters", voters: voters(["h1", "h4", "h5"]) } });
  fleet.advance(15_000);
  fleet.stopAgent("h1");
  fleet.drop = (from, to) => from !== to && (from === "h1" || to === "h1");
  fleet.startAgent("h1");
  fleet.advance(8_000);
  for (const host of ["h2", "h3"]) fleet.powerOff(host);
  fleet.drop = () => false;
  fleet.advanceUntil(() => (fleet.view("h1")?.leaseRemainingMs ?? 0) > 0, 15_000);
  fleet.advance(2_000);
  fleet.deliver("h1", { kind: "operator", command: { kind: "change-voters", voters: voters(["h1"]) } });
  fleet.advanceUntil(() => numberAt(fleet, "h1") === 3, 15_000);
  expect(fleet.view("h1")?.voter?.active).toBe(true);
});

test("a host that was off during a voter change finds the new voters", () => {
  const { fleet, owner } = settled();
  const sleeper = hosts.find((h) => h !== owner && !["h1", "h4", "h5"].includes(h)) ?? "";
  fleet.powerOff(sleeper);
  fleet.deliver("h5", { kind: "operator", command: { kind: "change-voters", voters: voters(["h1", "h4", "h5"]) } });
  fleet.advance(10_000);
  fleet.powerOn(sleeper);
  fleet.advanceUntil(() => (fleet.view(sleeper)?.leaseRemainingMs ?? 0) > 0, 10_000);
  expect(numberAt(fleet, sleeper)).toBe(2);
});

test.each([[["h1", "h2"]], [[]], [["h1", "h1", "h2"]]])("a voter set of %j is refused", (names) => {
  const { fleet } = settled();
  fleet.deliver("h1", { kind: "operator", command: { kind: "change-voters", voters: voters(names) } });
  fleet.advance(3_000);
  expect(numberAt(fleet, "h1")).toBe(1);
  expect(fleet.machine("h1").notes.at(-1)?.code).toBe("VOTER_COUNT");
});

test("a voter whose disk was wiped does not reply under its old identity", () => {
  const { fleet } = settled();
  fleet.machine("h3").store.clear();
  fleet.stopAgent("h3");
  fleet.messages = [];
  fleet.startAgent("h3");
  fleet.advance(5_000);
  expect(fleet.view("h3")?.voter).toBeUndefined();
  expect(fleet.messages.some((m) => m.from === "h3" && m.message.kind === "renew-reply")).toBe(false);
  const { store } = fleet.machine("h3");
  applyRecord(store, { kind: "voter-disk", value: { voter: "another" } });
  fleet.stopAgent("h3");
  fleet.startAgent("h3");
  fleet.advance(5_000);
  expect(fleet.view("h3")?.voter?.active).toBe(false);
  expect(fleet.messages.some((m) => m.from === "h3" && m.message.kind === "renew-reply")).toBe(false);
});

test("a replaced disk becomes a voter again under a new id, with a copy of the registers", () => {
  const { fleet, owner } = settled();
  applyRecord(fleet.machine("h3").store, { kind: "voter-disk", value: { voter: "fresh-h3" } });
  for (const key of [...fleet.machine("h3").store.keys()])
    if (key.startsWith("voter-") && key !== "voter-disk") fleet.machine("h3").store.delete(key);
  fleet.stopAgent("h3");
  fleet.startAgent("h3");
  const next = [...voters(["h1", "h2"]), { voter: "fresh-h3", host: "h3" }];
  fleet.deliver("h1", { kind: "operator", command: { kind: "change-voters", voters: next } });
  fleet.advanceUntil(() => fleet.view("h3")?.voter?.active === true, 10_000);
  expect(fleet.machine("h3").store.get("voter-register/g")).toMatchObject({ value: { value: { owner } } });
});

test("witness: two hosts and an agent without hypervisor survive the loss of either host", () => {
  const fleet = new SmallFleet({
    hosts: ["h1", "h2"],
    witnesses: ["w"],
    voters: ["h1", "h2", "w"],
    guests: [promised("g")],
  });
  fleet.advanceUntil(() => fleet.running("g").length === 1, 10_000);
  fleet.advance(6_000);
  const owner = fleet.running("g")[0] ?? "";
  fleet.powerOff(owner);
  const tookMs = fleet.advanceUntil(() => fleet.running("g").length === 1, 10_000);
  expect(tookMs).toBeLessThan(6_500);
  expect(fleet.machine("w").actions).toEqual([]);
  expect(fleet.messages.some((m) => m.from === "w" && m.message.kind === "renew")).toBe(false);
});

test("of two hosts without a witness, the non-voter runs no guest after the only voter fails", () => {
  const fleet = new SmallFleet({ hosts: ["h1", "h2"], voters: ["h1"], guests: [promised("g")] });
  fleet.advanceUntil(() => fleet.running("g").length === 1, 10_000);
  fleet.advance(6_000);
  fleet.powerOff("h1");
  fleet.advance(20_000);
  expect(fleet.running("g")).toEqual([]);
});

test("confirm-dead fails over a host's guests immediately, regardless of its lease", () => {
  const { fleet, owner } = settled();
  const other = hosts.find((h) => h !== owner) ?? "";
  fleet.powerOff(owner);
  fleet.advance(1_500);
  fleet.deliver(other, { kind: "operator", command: { kind: "confirm-dead", host: owner, operator: "ada" } });
  const tookMs = fleet.advanceUntil(() => fleet.running("g").length === 1, 10_000);
  expect(tookMs).toBeLessThan(2_500);
  const alarms = [...fleet.machines.values()].flatMap((m) => m.notes.filter((n) => n.code === "HOST_CONFIRMED_DEAD"));
  expect(alarms[0]?.text).toContain("ada");
});

test("reset-quorum creates a new set from the last remaining voter, and fences every earlier incarnation", () => {
  const { fleet } = settled({ voters: ["h1", "h2", "h3"] });
  for (const host of ["h2", "h3"]) fleet.powerOff(host);
  fleet.advance(20_000);
  expect(fleet.running("g")).toEqual([]);
  const command: OperatorCommand = {
    kind: "reset-quorum",
    voters: voters(["h1"]),
    deadHosts: ["h2", "h3"],
    operator: "ada",
    reason: "flood",
  };
  fleet.deliver("h1", { kind: "operator", command });
  fleet.advanceUntil(() => fleet.running("g").length === 1, 30_000);
  const config: Configuration | undefined = fleet.view("h4")?.config;
  expect(config).toMatchObject({ number: 1_001, reset: { operator: "ada", reason: "flood" } });
  expect(fleet.view("h4")?.inc).toBeGreaterThan(1_000_000);
  expect(fleet.machine("h1").notes.some((n) => n.code === "QUORUM_RESET")).toBe(true);
});

test("reset-quorum is refused on a host without a voter of the current set", () => {
  const { fleet } = settled();
  const command: OperatorCommand = {
    kind: "reset-quorum",
    voters: voters(["h4"]),
    deadHosts: [],
    operator: "ada",
    reason: "curiosity",
  };
  fleet.deliver("h4", { kind: "operator", command });
  fleet.advance(3_000);
  expect(numberAt(fleet, "h4")).toBe(1);
  expect(fleet.machine("h4").notes.at(-1)?.code).toBe("RESET_REFUSED");
});

test("reset-quorum creates a new set on any host when all voter disks are lost, and no member resumes its old copies", () => {
  const { fleet } = settled({ voters: ["h1", "h2", "h3"] });
  const owner = () => fleet.running("g")[0] ?? "";
  fleet.deliver(owner(), { kind: "operator", command: { kind: "release", guest: "g", to: "h4" } });
  fleet.advanceUntil(() => owner() === "h4", 20_000);
  fleet.advance(6_000);
  for (const host of ["h1", "h2", "h3"]) fleet.powerOff(host);
  fleet.machine("h4").isPartitioned = true;
  fleet.advance(20_000);
  expect(fleet.state("h4", "g")).toBe("paused");
  applyRecord(fleet.machine("h5").store, { kind: "voter-disk", value: { voter: "disk-h5" } });
  fleet.stopAgent("h5");
  fleet.startAgent("h5");
  const command = { kind: "reset-quorum", voters: voters(["h5"]), operator: "ada", reason: "flood" } as const;
  fleet.deliver("h5", { kind: "operator", command: { ...command, deadHosts: ["h1", "h2"] } });
  expect(fleet.machine("h5").notes.at(-1)).toMatchObject({
    code: "RESET_REFUSED",
    text: expect.stringContaining("h3"),
  });
  fleet.deliver("h5", { kind: "operator", command: { ...command, deadHosts: ["h1", "h2", "h3"] } });
  fleet.advanceUntil(() => owner() === "h5", 30_000);
  fleet.machine("h4").actions = [];
  fleet.machine("h4").isPartitioned = false;
  fleet.advanceUntil(() => fleet.state("h4", "g") === "off", 20_000);
  fleet.advance(10_000);
  expect(fleet.machine("h4").actions).not.toContain("resume g");
  expect(fleet.running("g")).toEqual(["h5"]);
});

test.each([
  ["is not set", 0],
  ["is far ahead", 1e15],
])("a reset without registers outranks configurations that its host has missed, if its clock %s", (_, wallClockMs) => {
  const { fleet } = settled({ voters: ["h1", "h2", "h3"] });
  fleet.stopAgent("h5");
  for (const set of [["h1"], ["h1", "h2", "h3"]]) {
    fleet.deliver("h1", { kind: "operator", command: { kind: "change-voters", voters: voters(set) } });
    fleet.advance(20_000);
  }
  expect(numberAt(fleet, "h4")).toBe(3);
  const deadHosts = ["h1", "h2", "h3", "h4"];
  for (const host of deadHosts.slice(0, 3)) fleet.powerOff(host);
  fleet.machine("h4").isPartitioned = true;
  applyRecord(fleet.machine("h5").store, { kind: "voter-disk", value: { voter: "disk-h5" } });
  fleet.startAgent("h5");
  fleet.advance(20_000);
  const command = { kind: "reset-quorum", voters: voters(["h5"]), deadHosts, operator: "ada", reason: "fire" } as const;
  fleet.deliver("h5", { kind: "operator", command: { ...command, age: { memberList: 1, wallClockMs } } });
  fleet.advance(20_000);
  fleet.machine("h4").isPartitioned = false;
  fleet.advance(20_000);
  expect(fleet.view("h4")?.config.voters).toEqual(voters(["h5"]));
  expect(fleet.running("g")).toHaveLength(1);
});

test("a change to a voter whose host is off completes when that host returns, even if it was requested again meanwhile", () => {
  const fleet = new SmallFleet({ hosts: ["h1", "h2"], voters: ["h1"], guests: [promised("g")] });
  fleet.advanceUntil(() => fleet.running("g").length === 1, 15_000);
  applyRecord(fleet.machine("h2").store, { kind: "voter-disk", value: { voter: "disk-h2" } });
  fleet.powerOff("h2");
  const requestChange = (host: HostId) =>
    fleet.deliver(host, { kind: "operator", command: { kind: "change-voters", voters: voters(["h2"]) } });
  requestChange("h1");
  fleet.advance(1_500);
  requestChange("h1");
  // Request the change again from agents that know nothing of the first request.
  fleet.stopAgent("h1");
  fleet.startAgent("h1");
  requestChange("h1");
  fleet.advance(2_000);
  fleet.powerOn("h2");
  fleet.advanceUntil(() => numberAt(fleet, "h2") === 2, 10_000);
  requestChange("h2");
  fleet.advanceUntil(() => fleet.view("h2")?.voter?.active === true, 20_000);
  fleet.advanceUntil(() => fleet.running("g").length === 1, 30_000);
});
