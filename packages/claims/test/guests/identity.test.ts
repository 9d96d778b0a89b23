import { expect, test } from "vitest";
import { SmallFleet } from "../support/small-fleet.ts";
import { promised } from "../support/small-machine.ts";

const hosts = ["h1", "h2", "h3", "h4"];

function settled(rules = {}): { fleet: SmallFleet; owner: string } {
  const fleet = new SmallFleet({ hosts, guests: [promised("g")], rules });
  fleet.advanceUntil(() => fleet.running("g").length === 1, 10_000);
  fleet.advance(2_000);
  return { fleet, owner: fleet.running("g")[0] ?? "" };
}

test("a fenced host begins its next incarnation only after its guest is confirmed off", () => {
  const { fleet, owner } = settled();
  const m = fleet.machine(owner);
  m.isPartitioned = true;
  fleet.advanceUntil(() => fleet.running("g").some((h) => h !== owner), 10_000);
  m.hanging.add("destroy");
  m.isPartitioned = false;
  fleet.advance(4_000);
  expect(fleet.view(owner)?.inc).toBe(1);
  expect(fleet.state(owner, "g")).toBe("paused");
  m.hanging.clear();
  fleet.advanceUntil(() => fleet.view(owner)?.inc === 2, 5_000);
  expect(fleet.state(owner, "g")).toBe("off");
});

test("replies to an earlier agent run are dropped", () => {
  const { fleet, owner } = settled();
  fleet.stopAgent(owner);
  const held: { from: string; message: Parameters<SmallFleet["drop"]>[2] }[] = [];
  fleet.drop = (from, to, message) => {
    if (to !== owner || message.kind !== "renew-reply") return false;
    held.push({ from, message });
    return true;
  };
  fleet.startAgent(owner);
  fleet.advance(1_500);
  fleet.stopAgent(owner);
  fleet.advance(6_000);
  fleet.startAgent(owner);
  for (const { from, message } of held) fleet.deliver(owner, { kind: "message", from, message });
  expect(fleet.view(owner)?.leaseRemainingMs).toBe(0);
  expect(fleet.view(owner)?.votersHeard).toBeLessThan(2);
});

test("every agent start persists a new run number before it sends anything", () => {
  const { fleet, owner } = settled();
  const life = fleet.view(owner)?.life ?? 0;
  fleet.stopAgent(owner);
  fleet.machine(owner).trace = [];
  fleet.startAgent(owner);
  expect(fleet.view(owner)?.life).toBeGreaterThan(life);
  expect(fleet.machine(owner).trace[0]).toBe("persist identity");
});

test("a restarted agent keeps its guests running and continues its lease", () => {
  const { fleet, owner } = settled();
  const m = fleet.machine(owner);
  m.actions = [];
  fleet.stopAgent(owner);
  fleet.advance(1_500);
  fleet.startAgent(owner);
  fleet.advance(5_000);
  expect(m.actions).toEqual([]);
  expect(fleet.running("g")).toEqual([owner]);
  expect(fleet.view(owner)?.inc).toBe(1);
});

test("if the agent stays down, the dead-man suspends the guest before another host starts it", () => {
  const { fleet, owner } = settled();
  fleet.stopAgent(owner);
  fleet.advanceUntil(() => fleet.running("g").some((h) => h !== owner), 12_000);
  expect(fleet.running("g")).toHaveLength(1);
  expect(fleet.machine(owner).actions).toContain("dead-man suspend g");
});

test("a host that rebooted becomes a new incarnation and takes its guest back when the old lease is over", () => {
  const fleet = new SmallFleet({ hosts: ["h1"], voters: ["h1"], guests: [promised("g")] });
  fleet.advanceUntil(() => fleet.running("g").length === 1, 10_000);
  fleet.powerOff("h1");
  fleet.powerOn("h1");
  const tookMs = fleet.advanceUntil(() => fleet.running("g").length === 1, 15_000);
  expect(fleet.view("h1")?.inc).toBe(2);
  expect(tookMs).toBeGreaterThan(5_000);
});

test("a rebooted host destroys a guest that its hypervisor already started before it requests a lease", () => {
  const { fleet, owner } = settled();
  fleet.powerOff(owner);
  fleet.advance(1_000);
  fleet.machine(owner).policy = [];
  fleet.messages = [];
  const m = fleet.machine(owner);
  m.hanging.add("destroy");
  fleet.place(owner, "g", "running");
  fleet.powerOn(owner);
  fleet.advance(3_000);
  expect(fleet.messages.some((x) => x.from === owner && x.message.kind === "renew")).toBe(false);
  expect(m.actions).toContain("destroy g");
});

test("a cloned host does not displace the original while the original is alive", () => {
  const { fleet, owner } = settled();
  const m = fleet.machine(owner);
  const clone = new SmallFleet({ hosts: [owner], voters: hosts.slice(0, 3), guests: [promised("g")] });
  clone.machine(owner).store = new Map(m.store);
  clone.machine(owner).store.delete("voter-disk");
  clone.powerOff(owner);
  clone.powerOn(owner);
  const relay = () => {
    for (const { from, to, message } of clone.messages.splice(0)) {
      if (from !== owner || message.kind !== "renew") continue;
      fleet.deliver(to, { kind: "message", from, message });
    }
  };
  for (let i = 0; i < 100; i += 1) {
    clone.advance(100);
    fleet.advance(100);
    relay();
  }
  expect(clone.view(owner)?.inc).toBeGreaterThan(1);
  expect(fleet.running("g")).toEqual([owner]);
  expect(fleet.view(owner)?.inc).toBe(1);
});

test("after its disk is wiped, a host destroys its running guests instead of adopting them, before it claims anything", () => {
  const { fleet, owner } = settled();
  const m = fleet.machine(owner);
  fleet.stopAgent(owner);
  const disk = m.store.get("voter-disk");
  m.store.clear();
  expect(disk === undefined || disk.kind === "voter-disk").toBe(true);
  m.actions = [];
  fleet.startAgent(owner);
  fleet.advance(200);
  expect(m.feed?.guests.map((g) => g.guest)).toEqual(["g"]);
  fleet.advanceUntil(() => m.actions.includes("destroy g"), 2_000);
  m.trace = [];
  fleet.advanceUntil(() => fleet.state(owner, "g") === "off", 2_000);
  expect(m.trace.filter((entry) => entry.startsWith("send prepare"))).toEqual([]);
  fleet.advanceUntil(() => fleet.running("g").length === 1, 20_000);
});

test("after its disk is wiped, a host destroys its running guests even if the agent restarts immediately", () => {
  const { fleet, owner } = settled();
  const m = fleet.machine(owner);
  fleet.stopAgent(owner);
  m.store.clear();
  fleet.startAgent(owner);
  expect(m.store.has("identity")).toBe(true);
  fleet.stopAgent(owner);
  m.actions = [];
  fleet.startAgent(owner);
  fleet.advanceUntil(() => m.actions.length > 0, 2_000);
  expect(m.actions).toEqual(["destroy g"]);
  fleet.advanceUntil(() => fleet.view(owner)?.inc === 2, 2_000);
  fleet.advanceUntil(() => fleet.running("g").length === 1, 20_000);
});

test("two empty stores get different first run numbers, so that a wiped host reuses no ballot", () => {
  const fleet = new SmallFleet({ hosts: ["h1", "h2"], voters: ["h1"] });
  const first = fleet.view("h1")?.life ?? 0;
  fleet.machine("h1").store.clear();
  fleet.stopAgent("h1");
  fleet.startAgent("h1");
  expect(fleet.view("h1")?.life).not.toBe(first);
  expect(Number.isSafeInteger(first)).toBe(true);
});

test("two machines started from copies of one disk get different run numbers, so that neither accepts the other's replies", () => {
  const fleet = new SmallFleet({ hosts: ["h1", "h2"], voters: ["h1"] });
  const disk = new Map(fleet.machine("h1").store);
  const runNumbers = [1, 2].map(() => {
    fleet.stopAgent("h1");
    fleet.machine("h1").store = new Map(disk);
    fleet.startAgent("h1");
    return fleet.view("h1")?.life;
  });
  expect(runNumbers[0]).not.toBe(runNumbers[1]);
});
