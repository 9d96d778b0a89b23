/** Guests whose hypervisor cannot tell whether they are running or dead. */
import { expect, test } from "vitest";
import { createDeadManWith, productionRules } from "../../src/testing.ts";
import { SmallFleet } from "../support/small-fleet.ts";
import { promised } from "../support/small-machine.ts";

const hosts = ["h1", "h2", "h3"];

function unknownGuest(mode: "quorum" | "gossip" = "quorum") {
  const fleet = new SmallFleet({ hosts, guests: [promised("g", { mode })] });
  fleet.passUntil(() => fleet.running("g").length === 1, 20_000);
  fleet.pass(5_000);
  const owner = fleet.running("g")[0] ?? "";
  const machine = fleet.machine(owner);
  const known = machine.domains.get("g") ?? expect.fail("it does not run");
  machine.domains.set("g", { ...known, unknownReason: "no answer" });
  fleet.look(owner);
  for (const host of hosts) fleet.machine(host).acts = [];
  const acts = () => hosts.flatMap((host) => fleet.machine(host).acts);
  return { fleet, owner, machine, known, acts };
}

test.each(["quorum", "gossip"] as const)("in %s mode a guest of unknown state keeps its claim, and no host acts on it", (mode) => {
  const { fleet, owner, machine, known, acts } = unknownGuest(mode);
  fleet.pass(30_000);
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
  fleet.pass(2_000);
  expect(machine.agent?.guest("g")?.phase).toBe("running");
  expect(acts()).toEqual([]);
  expect(machine.notes.map(({ code }) => code)).not.toContain("GUEST_ENDED");
});

test("a guest of unknown state is stopped and released for a changed policy only once its state is known", () => {
  const { fleet, machine, known, acts } = unknownGuest();
  fleet.setPolicy([promised("g", { wanted: "down" })]);
  fleet.pass(70_000);
  expect(acts()).toEqual([]);
  expect(machine.agent?.guest("g")?.owned).toBe(true);
  machine.domains.set("g", known);
  fleet.passUntil(() => machine.agent?.guest("g")?.owned === false, 10_000);
  expect(acts()).toContain("shutdown g");
});

test("a guest of unknown state is suspended when the lease ends", () => {
  const { fleet, machine } = unknownGuest();
  machine.cut = true;
  fleet.pass(5_000);
  expect(machine.acts).toEqual(expect.arrayContaining(["suspend g", "dead-man suspend g"]));
});

test("the dead-man does not treat a guest as off if it was listed after the observation began", () => {
  const deadMan = createDeadManWith(productionRules);
  const at = (ms: number) => ({ bootMs: ms, monoMs: ms });
  const feedOf = (...names: string[]) => ({
    ...{ bootId: "b", deadline: at(1_000), killMs: 500, stopMs: 1_000, pollMs: 100 },
    guests: names.map((guest) => ({ guest, uuid: "", resumeInFlight: false, onIsolated: { kind: "pause" as const } })),
  });
  deadMan.step({ kind: "start", bootId: "b", feed: feedOf("early"), guests: [] }, at(1_100));
  deadMan.step({ kind: "poll", feed: feedOf("early", "late") }, at(1_200));
  deadMan.step({ kind: "observed", guests: [{ guest: "early", state: "off" }] }, at(1_210));
  deadMan.step({ kind: "poll", feed: feedOf("early", "late") }, at(2_300));
  expect(deadMan.takeReady().feedWatchdog).toBe(false);
});
