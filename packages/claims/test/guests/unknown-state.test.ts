import { expect, test } from "vitest";
import { createDeadManWith, productionRules } from "../../src/testing.ts";
import { SmallFleet } from "../support/small-fleet.ts";
import { promised } from "../support/small-machine.ts";

const hosts = ["h1", "h2", "h3"];

function unknownGuest(mode: "quorum" | "gossip" = "quorum") {
  const fleet = new SmallFleet({ hosts, guests: [promised("g", { mode })] });
  fleet.advanceUntil(() => fleet.running("g").length === 1, 20_000);
  fleet.advance(5_000);
  const owner = fleet.running("g")[0] ?? "";
  const machine = fleet.machine(owner);
  const known = machine.domains.get("g") ?? expect.fail("it does not run");
  machine.domains.set("g", { ...known, unknownReason: "no answer" });
  fleet.observe(owner);
  for (const host of hosts) fleet.machine(host).actions = [];
  const actions = () => hosts.flatMap((host) => fleet.machine(host).actions);
  return { fleet, owner, machine, known, acts: actions };
}

test.each(["quorum", "gossip"] as const)(
  "in %s mode a guest of unknown state keeps its claim, and no host acts on it",
  (mode) => {
    const { fleet, owner, machine, known, acts: actions } = unknownGuest(mode);
    fleet.advance(30_000);
    expect(machine.agent?.guest("g")).toMatchObject({
      owned: true,
      phase: "unknown",
      reason: expect.stringContaining("no answer"),
    });
    const adverts = fleet.messages.flatMap(({ from, message }) =>
      from === owner && message.kind === "gossip-push" ? message.entries : [],
    );
    expect(adverts.findLast(({ key }) => key === "guest/g")?.body).toMatchObject({ owner, state: "paused" });
    machine.domains.set("g", known);
    fleet.advance(2_000);
    expect(machine.agent?.guest("g")?.phase).toBe("running");
    expect(actions()).toEqual([]);
    expect(machine.notes.map(({ code }) => code)).not.toContain("GUEST_ENDED");
  },
);

test("a guest of unknown state is stopped and released for a changed policy only once its state is known", () => {
  const { fleet, machine, known, acts: actions } = unknownGuest();
  fleet.setPolicy([promised("g", { wanted: "down" })]);
  fleet.advance(70_000);
  expect(actions()).toEqual([]);
  expect(machine.agent?.guest("g")?.owned).toBe(true);
  machine.domains.set("g", known);
  fleet.advanceUntil(() => machine.agent?.guest("g")?.owned === false, 10_000);
  expect(actions()).toContain("shutdown g");
});

test("a guest of unknown state is suspended when the lease ends", () => {
  const { fleet, machine } = unknownGuest();
  machine.isPartitioned = true;
  fleet.advance(5_000);
  expect(machine.actions).toEqual(expect.arrayContaining(["suspend g", "dead-man suspend g"]));
});

test("the dead-man does not treat a guest as off if it was listed after the observation began", () => {
  const deadMan = createDeadManWith(productionRules);
  const at = (ms: number) => ({ bootMs: ms, monoMs: ms });
  const feedOf = (...names: string[]) => ({
    bootId: "b",
    deadline: at(1_000),
    killMs: 500,
    stopMs: 1_000,
    pollMs: 100,
    guests: names.map((guest) => ({ guest, uuid: "", resumeInFlight: false, onIsolated: { kind: "pause" as const } })),
  });
  deadMan.step({ kind: "start", bootId: "b", feed: feedOf("early"), guests: [] }, at(1_100));
  deadMan.step({ kind: "poll", feed: feedOf("early", "late") }, at(1_200));
  deadMan.step({ kind: "observed", guests: [{ guest: "early", state: "off" }] }, at(1_210));
  deadMan.step({ kind: "poll", feed: feedOf("early", "late") }, at(2_300));
  expect(deadMan.takeReady().verdict).toBeUndefined();
});
