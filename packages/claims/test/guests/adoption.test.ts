import { expect, test } from "vitest";
import { applyRecord, createHost } from "../../src/index.ts";
import { SmallFleet } from "../support/small-fleet.ts";
import { promised } from "../support/small-machine.ts";

const hosts = ["h1", "h2", "h3"];

test("claims a guest found running at start-up without pausing it", () => {
  const fleet = new SmallFleet({ hosts, guests: [promised("g")], off: hosts });
  for (const h of hosts) {
    if (h === "h2") fleet.place(h, "g", "running", 5);
    fleet.powerOn(h);
  }
  let stopped = false;
  fleet.advance(15_000, () => {
    if (fleet.running("g").join() !== "h2") stopped = true;
  });
  expect(stopped).toBe(false);
  expect(fleet.view("h2")?.guests[0]).toMatchObject({ phase: "running", owned: true });
  expect(fleet.machine("h2").actions).toEqual([]);
});

test("lists an adopted guest for the dead-man once it is claimed, but not while other hosts may still report a copy", () => {
  const fleet = new SmallFleet({ hosts, guests: [promised("g")], off: hosts });
  fleet.place("h2", "g", "running", 5);
  for (const h of hosts) fleet.powerOn(h);
  fleet.place("h2", "g", "running", 5);
  fleet.stopAgent("h2");
  fleet.startAgent("h2");
  fleet.advance(1_000);
  expect(fleet.machine("h2").feed?.guests ?? []).toEqual([]);
  fleet.advanceUntil(() => fleet.view("h2")?.guests[0]?.owned === true, 10_000);
  expect(fleet.machine("h2").feed?.guests.map((g) => g.guest)).toEqual(["g"]);
});

test("suspends the younger of two copies found at start-up, and destroys it once the older one is claimed", () => {
  const fleet = new SmallFleet({ hosts, guests: [promised("g")], off: hosts });
  fleet.place("h1", "g", "running", 900);
  fleet.place("h3", "g", "running", 100);
  for (const h of hosts) fleet.powerOn(h);
  fleet.advanceUntil(() => fleet.running("g").length === 1, 3_000);
  expect(fleet.running("g")).toEqual(["h3"]);
  expect(fleet.state("h1", "g")).toBe("paused");
  fleet.advanceUntil(() => fleet.state("h1", "g") === "off", 15_000);
  const { actions } = fleet.machine("h1");
  expect(actions.indexOf("suspend g")).toBeLessThan(actions.indexOf("destroy g"));
  expect(fleet.view("h3")?.guests[0]?.owned).toBe(true);
});

test("claims a guest found running on an ineligible host, then hands it over with a clean shutdown", () => {
  const fleet = new SmallFleet({ hosts, guests: [promised("g")], off: hosts });
  fleet.machine("h2").policy = [promised("g", { classMatch: false, eligible: false })];
  fleet.place("h2", "g", "running", 5);
  for (const h of hosts) fleet.powerOn(h);
  fleet.advanceUntil(() => fleet.running("g").length === 1 && fleet.running("g")[0] !== "h2", 15_000);
  expect(fleet.machine("h2").actions.filter((a) => !a.startsWith("dead-man"))).toEqual(["shutdown g"]);
});

test("adopts a running guest that policy promises for the first time", () => {
  const fleet = new SmallFleet({ hosts });
  fleet.advance(3_000);
  fleet.place("h1", "g", "running", 5);
  fleet.advance(2_000);
  fleet.setPolicy([promised("g")]);
  fleet.advance(10_000);
  expect(fleet.machine("h1").actions).toEqual([]);
  expect(fleet.running("g")).toEqual(["h1"]);
  expect(fleet.view("h1")?.guests[0]?.owned).toBe(true);
});

test("suspends a manually started second copy immediately, and destroys it once the voters name another owner", () => {
  const fleet = new SmallFleet({ hosts, guests: [promised("g")] });
  fleet.advanceUntil(() => fleet.running("g").length === 1, 10_000);
  fleet.advance(1_000);
  const owner = fleet.running("g")[0];
  const wrong = hosts.find((h) => h !== owner) ?? "";
  fleet.place(wrong, "g", "running");
  fleet.observe(wrong);
  fleet.advanceUntil(() => fleet.state(wrong, "g") !== "running", 50);
  fleet.advanceUntil(() => fleet.state(wrong, "g") === "off", 10_000);
  expect(fleet.running("g")).toEqual([owner]);
});

test("suspends, claims and resumes a manually started guest that has no owner", () => {
  const fleet = new SmallFleet({ hosts, guests: [promised("g", { wanted: "down" })] });
  fleet.advance(5_000);
  fleet.setPolicy([promised("g")]);
  fleet.place("h3", "g", "running");
  fleet.observe("h3");
  expect(fleet.machine("h3").actions.at(-1)).toBe("suspend g");
  fleet.advanceUntil(() => fleet.running("g").length === 1, 10_000);
});

test("the same UUID on two hosts raises an alarm, even for a guest that no policy promises", () => {
  const fleet = new SmallFleet({ hosts });
  fleet.place("h1", "stray", "running");
  fleet.place("h2", "stray", "running");
  fleet.advance(3_000);
  for (const h of hosts)
    expect(fleet.machine(h).notes.some((n) => n.code === "DUPLICATE_GUEST" && n.text.includes("h1, h2"))).toBe(true);
  expect(fleet.running("stray")).toEqual(["h1", "h2"]);
});

test("never touches a guest that policy does not promise", () => {
  const fleet = new SmallFleet({ hosts, guests: [promised("g")] });
  fleet.place("h1", "stray", "running");
  fleet.advance(5_000);
  for (const m of fleet.machines.values()) m.isPartitioned = true;
  fleet.advance(20_000);
  expect(fleet.state("h1", "stray")).toBe("running");
  expect(fleet.machine("h1").actions.some((a) => a.includes("stray"))).toBe(false);
});

test("libvirt's autostart is cleared on promised guests", () => {
  const fleet = new SmallFleet({ hosts, guests: [promised("g")] });
  fleet.advance(5_000);
  fleet.place("h1", "g", "paused");
  const found = fleet.machine("h1").domains.get("g");
  if (found !== undefined) fleet.machine("h1").domains.set("g", { ...found, autostart: true });
  fleet.observe("h1");
  expect(fleet.machine("h1").actions).toContain("clear-autostart g");
});

test("claims the running copy without pausing it when policy changes from gossip to quorum mode", () => {
  const fleet = new SmallFleet({ hosts, guests: [promised("g", { mode: "gossip", onIsolated: { kind: "run" } })] });
  fleet.advanceUntil(() => fleet.running("g").length === 1, 10_000);
  const owner = fleet.running("g")[0] ?? "";
  fleet.advance(2_000);
  fleet.setPolicy([promised("g")]);
  let stopped = false;
  fleet.advance(10_000, () => {
    if (fleet.running("g").join() !== owner) stopped = true;
  });
  expect(stopped).toBe(false);
  expect(fleet.machine(owner).store.get("owned/g")).toMatchObject({ value: { by: "quorum" } });
});

test("adopts an existing guest even if the first agent run ended before the hypervisor responded", () => {
  const fleet = new SmallFleet({ hosts: ["h1"], voters: ["h1"], off: ["h1"] });
  const h1 = fleet.machine("h1");
  const agent = createHost({ host: "h1", fleet: "f", seed: 1, hypervisor: true });
  const config = fleet.config;
  agent.step({ kind: "start", durable: [...h1.store.values()], bootId: "boot-1", config, nonce: "n1" }, fleet.now());
  agent.step({ kind: "policy", guests: [promised("g")] }, fleet.now());
  for (const record of agent.takeReady().persist) applyRecord(h1.store, record);
  h1.policy = [promised("g")];
  fleet.place("h1", "g", "running");
  fleet.powerOn("h1");
  fleet.advance(10_000);
  expect(h1.actions).not.toContain("suspend g");
  expect(fleet.running("g")).toEqual(["h1"]);
});

test("does not start a second copy of a guest being adopted while its host holds a lease, even without gossip from that host", () => {
  const fleet = new SmallFleet({ hosts });
  fleet.advance(8_000);
  fleet.place("h1", "g", "running", 5);
  fleet.advance(2_000);
  fleet.drop = (from, _to, { kind }) => from === "h1" && kind === "prepare";
  fleet.setPolicy([promised("g")]);
  fleet.advance(500);
  fleet.reportsPeers = false;
  fleet.drop = (from, to, { kind }) =>
    (from === "h1" && kind === "prepare") || ((from === "h1" || to === "h1") && kind.startsWith("gossip"));
  fleet.advance(60_000, () => expect(fleet.running("g")).toEqual(["h1"]));
});

test("shuts down a guest that is stopped before its adoption is complete, and starts it again later", () => {
  const fleet = new SmallFleet({ hosts, guests: [promised("g", { eligible: false })], off: ["h3"] });
  const command = (end: { forMs?: number }) =>
    fleet.deliver("h1", {
      kind: "operator",
      command: { kind: "stop", guest: "g", by: "ann", stamp: fleet.nowMs, ...end },
    });
  fleet.advance(10_000);
  command({});
  fleet.advance(2_000);
  fleet.place("h3", "g", "running", 5);
  fleet.powerOn("h3");
  fleet.advance(15_000);
  expect([fleet.running("g"), fleet.machine("h3").actions]).toEqual([[], ["shutdown g"]]);
  fleet.setPolicy([promised("g")], "h3");
  command({ forMs: 0 });
  fleet.advance(200_000);
  command({});
  fleet.advance(15_000);
  expect(fleet.machine("h3").actions).toEqual(["shutdown g", "start-paused g", "resume g", "shutdown g"]);
});

test("adopts many guests in batches, so that slow voters endanger only the few that were proposed", () => {
  const guests = Array.from({ length: 100 }, (_, index) => promised(`g${index}`));
  const fleet = new SmallFleet({ hosts, guests, off: hosts });
  fleet.drop = (_from, _to, { kind }) => kind === "prepare";
  for (const { guest } of guests) fleet.place("h2", guest, "running", 5);
  for (const h of hosts) fleet.powerOn(h);
  fleet.advance(15_000);
  expect(fleet.machine("h2").feed?.guests.length).toBeGreaterThan(0);
  expect(fleet.machine("h2").feed?.guests.length).toBeLessThanOrEqual(32);
  // The claims fail and are retried during the pauses between batches.
  fleet.advance(30_000);
  fleet.drop = () => false;
  fleet.advanceUntil(() => fleet.view("h2")?.guests.every(({ owned }) => owned) === true, 20_000);
  expect(hosts.flatMap((h) => fleet.machine(h).actions)).toEqual([]);
});
