import { expect, test } from "vitest";
import { SmallFleet } from "../support/small-fleet.ts";
import { promised } from "../support/small-machine.ts";

const hosts = ["h1", "h2", "h3", "h4"];

function settled(guests = [promised("g")]): { fleet: SmallFleet; owner: string } {
  const fleet = new SmallFleet({ hosts, guests });
  fleet.advanceUntil(() => guests.every((g) => fleet.running(g.guest).length === 1), 10_000);
  fleet.advance(2_000);
  return { fleet, owner: fleet.running("g")[0] ?? "" };
}

const other = (owner: string) => hosts.find((h) => h !== owner) ?? "";

test("a release stops the guest, confirms it gone and deletes the claim from disk before it notifies the voters", () => {
  const { fleet, owner } = settled();
  const m = fleet.machine(owner);
  m.trace = [];
  let aliveWhenForgotten = false;
  fleet.deliver(owner, { kind: "operator", command: { kind: "release", guest: "g", to: other(owner) } });
  fleet.advanceUntil(() => {
    if (m.trace.includes("persist owned/g gone") && fleet.state(owner, "g") !== "off") aliveWhenForgotten = true;
    return fleet.running("g")[0] === other(owner);
  }, 5_000);
  const at = (entry: string) => m.trace.indexOf(entry);
  expect(at("act shutdown g")).toBeGreaterThan(-1);
  expect(at("persist owned/g gone")).toBeGreaterThan(at("act shutdown g"));
  expect(at("send accept h1")).toBeGreaterThan(at("persist owned/g gone"));
  expect(aliveWhenForgotten).toBe(false);
});

test("the host named in a handover claims the guest immediately", () => {
  const { fleet, owner } = settled();
  const to = other(owner);
  fleet.deliver(owner, { kind: "operator", command: { kind: "release", guest: "g", to } });
  const tookMs = fleet.advanceUntil(() => fleet.running("g").length === 1 && fleet.running("g")[0] !== owner, 5_000);
  expect(fleet.running("g")).toEqual([to]);
  expect(tookMs).toBeLessThan(1_500);
});

test("another host claims the guest after 5 s if the host named in a handover is dead", () => {
  const { fleet, owner } = settled();
  const to = hosts.find((h) => h !== owner && h === "h4") ?? "h3";
  fleet.powerOff(to);
  fleet.deliver(owner, { kind: "operator", command: { kind: "release", guest: "g", to } });
  fleet.advanceUntil(() => fleet.state(owner, "g") === "off", 3_000);
  const tookMs = fleet.advanceUntil(() => fleet.running("g").length === 1, 15_000);
  expect(fleet.running("g")[0]).not.toBe(to);
  expect(tookMs).toBeGreaterThan(4_500);
  expect(tookMs).toBeLessThan(8_000);
});

test("a release survives a crash between deleting the claim and notifying the voters", () => {
  const { fleet, owner } = settled();
  const m = fleet.machine(owner);
  fleet.drop = (from, _to, message) => from === owner && (message.kind === "prepare" || message.kind === "gossip-push");
  fleet.deliver(owner, { kind: "operator", command: { kind: "release", guest: "g", to: other(owner) } });
  fleet.advanceUntil(() => m.trace.includes("persist released/g"), 5_000);
  fleet.stopAgent(owner);
  fleet.drop = () => false;
  fleet.startAgent(owner);
  fleet.advanceUntil(() => fleet.running("g")[0] === other(owner), 10_000);
  expect(m.store.has("released/g")).toBe(false);
});

test("a guest that does not shut down is destroyed after a minute", () => {
  const { fleet, owner } = settled();
  fleet.machine(owner).hanging.add("shutdown");
  fleet.deliver(owner, { kind: "operator", command: { kind: "release", guest: "g", to: other(owner) } });
  fleet.advance(55_000);
  expect(fleet.running("g")).toEqual([owner]);
  fleet.advanceUntil(() => fleet.running("g")[0] === other(owner), 15_000);
});

test("a guest gets the shutdown time of its promise, and status shows the remaining time", () => {
  const { fleet, owner } = settled([{ ...promised("g"), shutdownMs: 300_000 }]);
  const m = fleet.machine(owner);
  m.hanging.add("shutdown");
  fleet.deliver(owner, { kind: "operator", command: { kind: "release", guest: "g", to: other(owner) } });
  fleet.advance(200_000);
  expect(fleet.running("g")).toEqual([owner]);
  expect(fleet.view(owner)?.guests[0]?.reason).toMatch(/; it has (99|100|101) s left to shut down by itself$/);
  fleet.advance(95_000);
  expect(fleet.running("g")).toEqual([owner]);
  fleet.advanceUntil(() => fleet.running("g")[0] === other(owner), 15_000);
});

test("a shutdown action that takes minutes is issued only once within the guest's shutdown time", () => {
  const { fleet, owner } = settled([{ ...promised("g"), shutdownMs: 300_000 }]);
  const m = fleet.machine(owner);
  m.hanging.add("shutdown");
  m.trace = [];
  fleet.deliver(owner, { kind: "operator", command: { kind: "release", guest: "g", to: other(owner) } });
  fleet.advanceUntil(() => fleet.running("g")[0] === other(owner), 320_000);
  expect(m.trace.filter((entry) => entry === "act shutdown g")).toHaveLength(1);
});

test("a drained host hands its guests over one by one, takes none, and stays drained when its agent restarts", () => {
  const guests = ["g", "i", "j", "k"].map((g) => promised(g));
  const { fleet, owner } = settled(guests);
  fleet.deliver(owner, { kind: "operator", command: { kind: "drain" } });
  fleet.advanceUntil(() => fleet.machine(owner).domains.size === 0, 10_000);
  fleet.advanceUntil(() => guests.every((g) => fleet.running(g.guest).length === 1), 10_000);
  fleet.stopAgent(owner);
  fleet.startAgent(owner);
  for (const h of hosts.filter((name) => name !== owner).slice(0, 1)) fleet.powerOff(h);
  fleet.advance(15_000);
  expect(fleet.machine(owner).domains.size).toBe(0);
  fleet.deliver(owner, { kind: "operator", command: { kind: "undrain" } });
  fleet.advance(2_000);
  expect(fleet.view(owner)?.guests.every((g) => !g.owned)).toBe(true);
});

test("a class that no longer holds moves the guest to a host where it does", () => {
  const { fleet, owner } = settled();
  fleet.setPolicy([promised("g", { classMatch: false, eligible: false })], owner);
  fleet.advanceUntil(() => fleet.running("g").length === 1 && fleet.running("g")[0] !== owner, 5_000);
});

test("a guest stays on its owner if its class holds on no host", () => {
  const { fleet, owner } = settled();
  fleet.setPolicy([promised("g", { classMatch: false, eligible: false })]);
  fleet.advance(10_000);
  expect(fleet.running("g")).toEqual([owner]);
});

test("a guest that policy wants down is shut down, released, and started nowhere", () => {
  const { fleet } = settled();
  fleet.setPolicy([promised("g", { wanted: "down" })]);
  fleet.advance(15_000);
  expect(fleet.running("g")).toEqual([]);
  fleet.setPolicy([promised("g")]);
  fleet.advanceUntil(() => fleet.running("g").length === 1, 10_000);
});

test("a guest that policy wants suspended is started paused and stays paused", () => {
  const fleet = new SmallFleet({ hosts, guests: [promised("g", { wanted: "suspended" })] });
  fleet.advance(10_000);
  expect(fleet.running("g")).toEqual([]);
  expect(hosts.filter((h) => fleet.state(h, "g") === "paused")).toHaveLength(1);
});

test("a guest that is no longer promised keeps running under the dead-man, and is released when it stops", () => {
  const { fleet, owner } = settled();
  fleet.setPolicy([]);
  fleet.advance(10_000);
  expect(fleet.running("g")).toEqual([owner]);
  expect(fleet.machine(owner).feed?.guests.map((g) => g.guest)).toEqual(["g"]);
  fleet.machine(owner).domains.clear();
  fleet.advance(3_000);
  expect(fleet.machine(owner).store.has("owned/g")).toBe(false);
  expect(fleet.machine(owner).actions.filter((a) => a === "start-paused g")).toHaveLength(1);
});

test("a release waits for the guest's last record, however long that takes, and carries its version", () => {
  const { fleet, owner } = settled();
  fleet.deliver(owner, { kind: "recording", guest: "g", awaits: "its state is being recorded" });
  fleet.deliver(owner, { kind: "operator", command: { kind: "release", guest: "g", to: other(owner) } });
  fleet.advance(120_000);
  expect(fleet.running("g")).toEqual([]);
  expect(fleet.machine(owner).agent?.guest("g")).toMatchObject({
    owned: true,
    reason: "its release was requested; its state is being recorded",
  });
  const version = { epoch: 1, serial: 7, host: owner };
  fleet.deliver(owner, { kind: "recorded", guest: "g", version });
  fleet.deliver(owner, { kind: "recording", guest: "g" });
  expect(fleet.advanceUntil(() => fleet.running("g").length === 1, 5_000)).toBeLessThan(1_500);
  expect(fleet.machine(other(owner)).agent?.guest("g")?.record?.version).toEqual(version);
});

test("a release that a fence has overtaken does not shut the guest down when it returns", () => {
  const { fleet, owner } = settled();
  fleet.deliver(owner, { kind: "recording", guest: "g", awaits: "its state is being recorded" });
  fleet.deliver(owner, { kind: "operator", command: { kind: "release", guest: "g", to: other(owner) } });
  fleet.machine(owner).isPartitioned = true;
  fleet.advanceUntil(() => fleet.running("g").some((host) => host !== owner), 20_000);
  fleet.machine(owner).isPartitioned = false;
  fleet.advance(10_000);
  fleet.deliver(fleet.running("g")[0] ?? "", { kind: "operator", command: { kind: "release", guest: "g", to: owner } });
  fleet.advanceUntil(() => fleet.running("g").join() === owner, 5_000);
});

test("a restart waits for the guest's last record", () => {
  const { fleet, owner } = settled();
  fleet.deliver(owner, { kind: "recording", guest: "g", awaits: "its state is being recorded" });
  fleet.machine(owner).domains.clear();
  fleet.advance(20_000);
  expect(fleet.machine(owner).agent?.guest("g")?.reason).toBe("off: its state is being recorded");
  fleet.deliver(owner, { kind: "recording", guest: "g" });
  fleet.advanceUntil(() => fleet.running("g").join() === owner, 2_000);
});

test("a guest is not resumed until its start is recorded", () => {
  const fleet = new SmallFleet({ hosts, guests: [promised("g")] });
  const owns = (host: string) => fleet.machine(host).agent?.guest("g")?.owned === true;
  fleet.advanceUntil(() => hosts.some(owns), 10_000);
  const owner = hosts.find(owns) ?? "";
  fleet.deliver(owner, { kind: "recording", guest: "g", awaits: "its state cannot be read" });
  fleet.advance(60_000);
  expect(fleet.state(owner, "g")).toBe("paused");
  expect(fleet.machine(owner).agent?.guest("g")?.reason).toBe("paused: its state cannot be read");
  fleet.deliver(owner, { kind: "recording", guest: "g" });
  fleet.advance(500);
  expect(fleet.running("g")).toEqual([owner]);
});

test("a handover is logged, and shown until the voters have it", () => {
  const fleet = new SmallFleet({ hosts, guests: [promised("g", { eligible: false })] });
  fleet.setPolicy([promised("g")], "h4");
  fleet.advanceUntil(() => fleet.running("g").length === 1, 30_000);
  fleet.setPolicy([promised("g")]);
  fleet.advance(3_000);
  const m = fleet.machine("h4");
  fleet.drop = (from, _to, { kind }) => from === "h4" && kind === "prepare";
  fleet.deliver("h4", { kind: "operator", command: { kind: "release", guest: "g", to: "h1" } });
  expect(m.agent?.guest("g")?.phase).toBe("stopping");
  fleet.advance(600);
  expect(m.agent?.guest("g")?.phase).toBe("releasing");
  expect(m.notes.filter(({ code }) => code === "RELEASED")).toMatchObject([{ text: "g handed over to h1" }]);
});

test("in gossip mode, a guest is handed over to the named host and back, without the voters", () => {
  const { fleet, owner } = settled([promised("g", { mode: "gossip" })]);
  fleet.messages = [];
  let from = owner;
  for (const to of [...hosts.filter((host) => host !== owner), owner]) {
    fleet.deliver(from, { kind: "operator", command: { kind: "release", guest: "g", to } });
    fleet.advance(10_000);
    expect([fleet.running("g"), fleet.machine(from).store.has("released/g")]).toEqual([[to], false]);
    from = to;
  }
  expect(fleet.messages.filter(({ message }) => message.kind === "prepare")).toEqual([]);
});

test("a guest that ignores its shutdown is asked again, and destroyed at the end of its time", () => {
  const { fleet, owner } = settled([promised("g", { shutdownMs: 9_000 })]);
  const m = fleet.machine(owner);
  Object.assign(m, { ignoresShutdown: true, actions: [] });
  fleet.deliver(owner, { kind: "operator", command: { kind: "release", guest: "g", to: other(owner) } });
  fleet.advance(8_999);
  expect(m.actions.join()).toMatch(/^(shutdown g,?){4,6}$/);
  fleet.advance(1);
  expect(m.actions).toContain("destroy g");
});
