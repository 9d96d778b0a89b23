import { expect, test } from "vitest";
import type { DrainTerms } from "../../src/base/move-state.ts";
import type { OperatorCommand, PromisedGuest } from "../../src/index.ts";
import { SmallFleet } from "../support/small-fleet.ts";
import { promised } from "../support/small-machine.ts";

const live: DrainTerms = { live: ["g"], down: [] };
const boot: DrainTerms = { live: [], down: [] };
const anyway: DrainTerms = { live: [], down: "all" };

/** Two hosts and a witness; migrations never finish. */
function settled(change: Partial<PromisedGuest> = {}) {
  const hosts = ["h1", "h2"];
  const fleet = new SmallFleet({ hosts, witnesses: ["w"], voters: [...hosts, "w"], guests: [promised("g", change)] });
  fleet.advanceUntil(() => fleet.running("g").length === 1, 10_000);
  fleet.advance(6_000);
  const [owner = ""] = fleet.running("g");
  const machine = fleet.machine(owner);
  machine.hanging.add("move").add("cancel-move");
  const command = (command: OperatorCommand) => fleet.deliver(owner, { kind: "operator", command });
  return {
    fleet,
    owner,
    machine,
    command,
    other: owner === "h1" ? "h2" : "h1",
    drain(terms: DrainTerms) {
      command({ kind: "drain-terms", terms });
      command({ kind: "drain" });
    },
    failMove(boots: boolean) {
      const action = fleet.lastAction(owner);
      if (action?.kind !== "move") throw new Error("no migration is in progress");
      fleet.deliver(owner, {
        kind: "act-done",
        act: action,
        outcome: "failed",
        reason: "the CPUs differ",
        ...(boots && { boots }),
      });
    },
    restartAgent() {
      fleet.stopAgent(owner);
      fleet.startAgent(owner);
    },
    stops: () => machine.actions.filter((action) => /^(shutdown|destroy)/.test(action)),
    waits: () => fleet.view(owner)?.guests[0]?.drainWaits,
  };
}

test.each([live, boot])("a drain leaves a guest running and reports why when its destination is gone (%j)", (terms) => {
  const { fleet, owner, other, drain, stops, waits } = settled({ movable: true });
  fleet.powerOff(other);
  fleet.advance(10_000);
  drain(terms);
  fleet.advance(10_000);
  expect([fleet.running("g"), stops(), waits()]).toEqual([[owner], [], "no other host can take it"]);
});

test("a guest that may stay down is shut down when its destination is gone, even after an agent restart", () => {
  const { fleet, other, drain, failMove, restartAgent, stops } = settled({ movable: true });
  drain(anyway);
  fleet.powerOff(other);
  failMove(false);
  restartAgent();
  fleet.advance(15_000);
  expect([fleet.running("g"), stops()]).toEqual([[], ["shutdown g"]]);
});

test("a live-only guest is not restarted when it cannot migrate, even after an agent restart", () => {
  const { fleet, owner, drain, failMove, restartAgent, stops, waits } = settled({ movable: true });
  drain(live);
  restartAgent();
  fleet.advance(3_000);
  expect(fleet.lastAction(owner)).toMatchObject({ kind: "move", liveOnly: true });
  failMove(true);
  fleet.advance(1_500);
  expect([fleet.running("g"), stops(), waits()]).toEqual([[owner], [], "its last migration failed: the CPUs differ"]);
});

test("a live-only guest that cannot migrate stays until a new drain allows a restart", () => {
  const { fleet, other, drain, stops, waits } = settled();
  drain(live);
  fleet.advance(5_000);
  expect([stops(), waits()]).toEqual([[], "it cannot migrate live, and the drain may not restart it"]);
  drain(boot);
  fleet.advance(5_000);
  expect(fleet.running("g")).toEqual([other]);
});

test("when the time for a migration is up, the guest is shut down only once a host can start it", () => {
  const { fleet, owner, other, command, drain, stops } = settled();
  drain(live);
  fleet.powerOff(other);
  fleet.advance(10_000);
  command({ kind: "release", guest: "g", to: other, byDrain: true });
  fleet.advance(5_000);
  expect([fleet.running("g"), stops()]).toEqual([[owner], []]);
  fleet.powerOn(other);
  fleet.advanceUntil(() => fleet.running("g")[0] === other, 30_000);
});

test("a guest restarts on its source if the destination dies during its shutdown", () => {
  const { fleet, owner, other, machine, command, drain, stops } = settled();
  machine.hanging.add("shutdown");
  command({ kind: "move", guest: "g", to: other, boots: true });
  drain(boot);
  const action = fleet.lastAction(owner);
  if (action !== undefined) fleet.deliver(owner, { kind: "act-done", act: action, outcome: "done" });
  expect(stops()).toEqual(["shutdown g"]);
  fleet.powerOff(other);
  fleet.advance(4_000);
  machine.domains.delete("g");
  fleet.advance(10_000);
  expect(fleet.running("g")).toEqual([owner]);
});

test("a guest that an outage paused is resumed and shut down, not destroyed", () => {
  const { fleet, owner, other, machine, drain, stops } = settled();
  machine.isPartitioned = true;
  fleet.machine(other).isPartitioned = true;
  fleet.advanceUntil(() => fleet.state(owner, "g") === "paused", 10_000);
  drain(boot);
  fleet.advance(3_000);
  machine.isPartitioned = false;
  fleet.advance(3_000);
  fleet.machine(other).isPartitioned = false;
  fleet.advanceUntil(() => fleet.running("g")[0] === other, 30_000);
  expect(stops()).toEqual(["shutdown g"]);
});

test("a paused guest is resumed before its shutdown while the destination is ready", () => {
  const { fleet, owner, other, machine, drain, stops } = settled();
  machine.stoppedMs = fleet.nowMs;
  fleet.pauseByDeadMan(owner, "g");
  drain(boot);
  fleet.advanceUntil(() => fleet.running("g")[0] === other, 10_000);
  expect(stops()).toEqual(["shutdown g"]);
});

test("a drain stored by an older release leaves no guest down", () => {
  const { fleet, owner, other, machine, restartAgent, stops } = settled();
  fleet.powerOff(other);
  machine.store.set("draining", { kind: "draining", value: true });
  restartAgent();
  fleet.advance(15_000);
  expect([fleet.running("g"), stops()]).toEqual([[owner], []]);
});

test("drain options that arrived without a drain do not apply to a later drain", () => {
  const { fleet, machine, command } = settled({ movable: true });
  command({ kind: "drain-terms", terms: anyway });
  fleet.advance(61_000);
  command({ kind: "drain" });
  expect(machine.store.get("draining")).toEqual({ kind: "draining", value: true, terms: boot });
});

function handedOver(terms: DrainTerms, change: Partial<PromisedGuest> = {}) {
  const fixture = settled(change);
  fixture.drain(terms);
  fixture.fleet.advanceUntil(() => fixture.fleet.running("g")[0] === fixture.other, 10_000);
  return fixture;
}

test.each(["quorum", "gossip"] as const)(
  "a guest in %s mode returns to the drained host if its destination dies, even after an agent restart, and later leaves again",
  (mode) => {
    const { fleet, owner, other, restartAgent } = handedOver(boot, { mode });
    restartAgent();
    fleet.advance(3_000);
    fleet.powerOff(other);
    fleet.advanceUntil(() => fleet.running("g")[0] === owner, 20_000);
    fleet.advance(10_000);
    fleet.powerOn(other);
    fleet.advanceUntil(() => fleet.running("g").join() === other, 30_000);
  },
);

test("a guest returns to the drained host if its destination dies before claiming it", () => {
  const { fleet, owner, other, drain } = settled();
  fleet.drop = (from, _, { kind }) => from === other && kind === "prepare";
  drain(boot);
  fleet.advanceUntil(() => fleet.view(owner)?.guests[0]?.owned === false, 10_000);
  fleet.powerOff(other);
  fleet.advanceUntil(() => fleet.running("g")[0] === owner, 30_000);
});

test.each([
  ["was allowed to be down", anyway, 0],
  ["left minutes ago", boot, 130_000],
])("a drained host does not take back a guest that %s", (_, terms, laterMs) => {
  const { fleet, other } = handedOver(terms);
  fleet.advance(laterMs);
  fleet.powerOff(other);
  fleet.advance(20_000);
  expect(fleet.running("g")).toEqual([]);
});

test("a drained host takes nothing back that a third host can run", () => {
  const hosts = ["h1", "h2", "h3"];
  const fleet = new SmallFleet({ hosts, guests: [promised("g")] });
  fleet.advance(12_000);
  const [drained = ""] = fleet.running("g");
  fleet.deliver(drained, { kind: "operator", command: { kind: "drain" } });
  fleet.advanceUntil(() => fleet.running("g").some((host) => host !== drained), 10_000);
  const [destination = ""] = fleet.running("g");
  fleet.powerOff(destination);
  fleet.advanceUntil(() => fleet.running("g").length === 1, 10_000);
  expect(fleet.running("g")).toEqual(hosts.filter((host) => host !== drained && host !== destination));
});

test("a drain's deadline survives an agent restart, but not a reboot", () => {
  const { fleet, owner, drain, restartAgent } = settled({ movable: true });
  drain({ ...live, bootAtMs: 300_000 });
  restartAgent();
  expect(fleet.view(owner)?.drainTerms).toEqual({ ...live, bootAtMs: 300_000 });
  fleet.powerOff(owner);
  fleet.powerOn(owner);
  expect(fleet.view(owner)?.drainTerms).toEqual(live);
});

test.each([
  ["during a migration that then fails is resumed", undefined, true],
  ["just after a migration failed is resumed", 500, true],
  ["long after a migration failed stays paused", 10_000, false],
])("a guest that libvirt shows as paused for a job %s", (_, afterMs, isResumed) => {
  const { fleet, owner, other, machine, command, failMove } = settled({ movable: true });
  command({ kind: "move", guest: "g", to: other, boots: false });
  fleet.advance(1_000);
  const pause = () => {
    machine.domains.set("g", {
      guest: "g",
      uuid: "uuid-g",
      ...machine.domains.get("g"),
      state: "paused",
      cause: "job",
    });
    fleet.observe(owner);
  };
  if (afterMs === undefined) pause();
  failMove(false);
  if (afterMs !== undefined) {
    fleet.advance(afterMs);
    fleet.observe(owner);
    pause();
  }
  fleet.advance(3_000);
  expect(fleet.running("g")).toEqual(isResumed ? [owner] : []);
});

test("a guest whose record names a sole replica does not migrate", () => {
  const { fleet, owner, machine, drain, waits } = settled({ movable: true });
  const version = { epoch: 1, serial: 1, host: owner };
  fleet.deliver(owner, { kind: "recorded", guest: "g", version, hasSoleReplica: true });
  drain(live);
  fleet.advance(3_000);
  expect(machine.actions).not.toContain("move g");
  expect(waits()).toBe("its last migration failed: the other replica of its disk is out of date");
});
