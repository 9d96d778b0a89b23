import { expect, test } from "vitest";
import type { GuestObservation } from "../src/index.ts";
import { SmallFleet } from "./support/small-fleet.ts";
import { promised } from "./support/small-machine.ts";

const hosts = ["h1", "h2", "h3"];

function steady() {
  const fleet = new SmallFleet({ hosts, guests: [promised("g")] });
  fleet.advanceUntil(() => fleet.running("g").length === 1, 10_000);
  fleet.advance(10_000);
  const owner = fleet.running("g")[0] ?? "";
  fleet.machine(owner).actions = [];
  const seen = () => fleet.machine(owner).agent?.guest("g");
  const notes = (code: string) => fleet.machine(owner).notes.filter((note) => note.code === code);
  return { fleet, owner, seen, notes };
}

function setDomainState(
  fleet: SmallFleet,
  host: string,
  state: "running" | "paused",
  cause?: GuestObservation["cause"],
): void {
  const { domains } = fleet.machine(host);
  const { cause: _, ...domain } = domains.get("g") ?? { guest: "g", uuid: "uuid-g", state };
  domains.set("g", { ...domain, state, ...(cause === undefined ? {} : { cause }) });
  fleet.observe(host);
}

function end(fleet: SmallFleet, host: string, cause: GuestObservation["cause"]): void {
  fleet.machine(host).domains.delete("g");
  fleet.deliver(host, {
    kind: "observed",
    guests: [{ guest: "g", uuid: "uuid-g", state: "off", ...(cause && { cause }) }],
  });
}

test("a manually suspended guest stays paused until the operator resumes it, even across an agent outage", () => {
  const { fleet, owner, seen, notes } = steady();
  for (const host of hosts) if (host !== owner) fleet.setPolicy([], host);
  fleet.advance(60_000);
  setDomainState(fleet, owner, "paused");
  fleet.advance(20_000);
  expect(seen()).toMatchObject({ phase: "suspended", reason: expect.stringContaining("manually") });
  expect(notes("GUEST_PAUSED")).toHaveLength(1);
  fleet.stopAgent(owner);
  fleet.advance(12_000);
  fleet.startAgent(owner);
  fleet.advance(20_000);
  expect(fleet.state(owner, "g")).toBe("paused");
  expect(seen()?.phase).toBe("suspended");
  // With this flag the dead-man gives the guest its disks back after an outage, so that it can be saved.
  const listed = () => fleet.machine(owner).feed?.guests.find(({ guest }) => guest === "g");
  expect(listed()?.staysPaused).toBe(true);
  setDomainState(fleet, owner, "running");
  fleet.advance(5_000);
  expect(seen()?.phase).toBe("running");
  expect(listed()).not.toHaveProperty("staysPaused");
  expect(fleet.machine(owner).actions).not.toContain("resume g");
});

test("a late suspend from the previous agent run is not mistaken for a manual pause", () => {
  const { fleet, owner, notes } = steady();
  fleet.stopAgent(owner);
  fleet.startAgent(owner);
  // The suspend was hung in the guest's QEMU.
  fleet.advance(40_000);
  setDomainState(fleet, owner, "paused");
  fleet.advanceUntil(() => fleet.running("g").length === 1, 20_000);
  expect(notes("GUEST_PAUSED")).toEqual([]);
  expect(notes("GUEST_RESUMED")).toMatchObject([
    { text: expect.stringContaining("keeps it paused after that minute") },
  ]);
});

test("a guest that was killed while an operator had it suspended runs again after its next start", () => {
  const { fleet, owner } = steady();
  setDomainState(fleet, owner, "paused");
  fleet.advance(5_000);
  end(fleet, owner, undefined);
  fleet.advanceUntil(() => fleet.running("g").length === 1, 30_000);
});

test("a pause by the dead-man is never mistaken for a manual pause, however late it is observed", () => {
  const { fleet, owner, notes } = steady();
  fleet.machine(owner).isPartitioned = true;
  fleet.advanceUntil(() => fleet.state(owner, "g") === "paused", 6_000);
  fleet.machine(owner).isPartitioned = false;
  fleet.advanceUntil(() => fleet.running("g").length === 1, 10_000);
  fleet.advance(1_000);
  setDomainState(fleet, owner, "paused");
  fleet.advanceUntil(() => fleet.running("g").length === 1, 5_000);
  expect(notes("GUEST_PAUSED")).toEqual([]);
});

test("a guest that libvirt pauses for a save, a snapshot or a migration is left alone", () => {
  const { fleet, owner, seen } = steady();
  setDomainState(fleet, owner, "paused", "job");
  fleet.advance(30_000);
  expect(seen()?.phase).toBe("suspended");
  expect(fleet.machine(owner).actions).toEqual([]);
});

test("a guest that KVM halted restarts like a crashed one: immediately the first time, then after a delay", () => {
  const { fleet, owner, notes } = steady();
  fleet.advance(60_000);
  // QEMU may report the cause late, after the pause has been classified as manual.
  setDomainState(fleet, owner, "paused");
  fleet.advance(5_000);
  setDomainState(fleet, owner, "paused", "halted");
  fleet.advanceUntil(() => fleet.running("g").length === 1, 3_000);
  expect(fleet.machine(owner).actions).toEqual(["destroy g", "start-paused g", "resume g"]);
  fleet.advance(1_000);
  setDomainState(fleet, owner, "paused", "halted");
  fleet.advance(8_000);
  expect(fleet.running("g")).toEqual([]);
  fleet.advanceUntil(() => fleet.running("g").length === 1, 5_000);
  const halted = { text: expect.stringContaining("g was halted by a KVM error") };
  expect(notes("GUEST_CRASHED")).toMatchObject([halted, halted]);
});

test("resets by a guest's watchdog count as crashes, stop nothing, and are forgotten after ten quiet minutes", () => {
  const { fleet, owner, seen, notes } = steady();
  for (const crashes of [undefined, 2, 3]) {
    fleet.deliver(owner, { kind: "guest-fault", guest: "g", fault: "watchdog-reset" });
    fleet.advance(4_000);
    expect(seen()?.crashes).toBe(crashes);
  }
  expect(notes("GUEST_CRASHED").at(-1)?.text).toBe("g was reset by its watchdog 4 s after its start");
  expect(fleet.machine(owner).actions).toEqual([]);
  fleet.advance(600_000);
  fleet.observe(owner);
  expect(seen()?.crashes).toBeUndefined();
});

test("a power-off by the guest's watchdog counts as a crash", () => {
  const { fleet, owner, notes } = steady();
  fleet.deliver(owner, { kind: "guest-fault", guest: "g", fault: "watchdog-poweroff" });
  end(fleet, owner, undefined);
  expect(notes("GUEST_CRASHED")).toMatchObject([{ text: expect.stringContaining("powered off by its watchdog") }]);
  fleet.advanceUntil(() => fleet.running("g").length === 1, 3_000);
});

const silence = { kind: "guest-fault", guest: "g", fault: "agent-silent" } as const;

test("a guest whose guest agent is unresponsive restarts like a crashed one: immediately the first time, then after a delay", () => {
  const { fleet, owner, notes } = steady();
  fleet.deliver(owner, silence);
  fleet.advance(3_000);
  expect(fleet.machine(owner).actions).toEqual(["destroy g", "start-paused g", "resume g"]);
  fleet.deliver(owner, silence);
  fleet.advance(8_000);
  expect(fleet.running("g")).toEqual([]);
  fleet.advanceUntil(() => fleet.running("g").length === 1, 5_000);
  const silent = { text: expect.stringContaining("its guest agent stopped responding") };
  expect(notes("GUEST_CRASHED")).toMatchObject([silent, silent]);
});

test.each<[string, (fleet: SmallFleet, owner: string) => void]>([
  ["is paused", (fleet, owner) => setDomainState(fleet, owner, "paused", "job")],
  [
    "is held",
    (fleet, owner) => {
      fleet.deliver(owner, {
        kind: "operator",
        command: { kind: "hold", subject: "guest/g", forMs: 600_000, stamp: 1 },
      });
      fleet.advance(3_000);
    },
  ],
  [
    "could not be started again",
    (fleet, owner) => fleet.deliver(owner, { kind: "capacity", weight: 1, memoryFreeKib: 1e9, hypervisorUp: false }),
  ],
])("an unresponsive guest agent does not cause the restart of a guest that %s", (_title, arrange) => {
  const { fleet, owner } = steady();
  arrange(fleet, owner);
  fleet.deliver(owner, silence);
  fleet.advance(100);
  expect(fleet.machine(owner).actions).not.toContain("destroy g");
});

test("memory saved on the owner is restored by the next start only", () => {
  const { fleet, owner } = steady();
  end(fleet, owner, "saved");
  expect(fleet.lastAction(owner)).toMatchObject({ kind: "start-paused", restores: true });
  fleet.advanceUntil(() => fleet.running("g").length === 1, 5_000);
  fleet.advance(2_000);
  end(fleet, owner, "crashed");
  fleet.advance(100);
  expect(fleet.lastAction(owner)).toMatchObject({ kind: "start-paused" });
  expect(fleet.lastAction(owner)).not.toHaveProperty("restores");
});

test("a guest restored paused from saved memory is resumed, although libvirt reports a migration as the cause", () => {
  const { fleet, owner } = steady();
  fleet.machine(owner).hanging.add("start-paused");
  end(fleet, owner, "saved");
  const action = fleet.lastAction(owner);
  fleet.place(owner, "g", "paused");
  setDomainState(fleet, owner, "paused", "job");
  if (action !== undefined) fleet.deliver(owner, { kind: "act-done", act: action, outcome: "done" });
  fleet.observe(owner);
  fleet.advanceUntil(() => fleet.running("g").length === 1, 1_000);
});

test("memory that was saved before another host had the guest is not restored", () => {
  const { fleet, owner } = steady();
  fleet.machine(owner).failing.add("start-paused");
  end(fleet, owner, "saved");
  fleet.powerOff(owner);
  fleet.advanceUntil(() => fleet.running("g").length === 1, 20_000);
  const next = fleet.running("g")[0] ?? "";
  fleet.machine(owner).failing.clear();
  fleet.powerOn(owner);
  fleet.advance(15_000);
  fleet.deliver(next, { kind: "operator", command: { kind: "release", guest: "g", to: owner } });
  fleet.advanceUntil(() => fleet.running("g")[0] === owner, 20_000);
  expect(fleet.machine(owner).actions.filter((action) => action === "start-paused g").length).toBeGreaterThan(0);
  expect(fleet.lastAction(owner)).not.toHaveProperty("restores");
});

/** Crashes the guest just after each start. Returns where it restarted each time, and after how many seconds. */
function crashed(fleet: SmallFleet, times: number) {
  return Array.from({ length: times }, () => {
    end(fleet, fleet.running("g")[0] ?? "", "crashed");
    const afterS = Math.floor(fleet.advanceUntil(() => fleet.running("g").length === 1, 310_000) / 1_000);
    fleet.advance(500);
    return { afterS, host: fleet.running("g")[0] ?? "" };
  });
}

test("a guest that crashes after each start is restarted with doubling delays, moves to another host once, and is reported as crashing", () => {
  const { fleet, owner, notes } = steady();
  const runs = crashed(fleet, 8);
  const other = runs[2]?.host ?? "";
  expect(runs.map(({ afterS }) => afterS)).toEqual([0, 10, 20, 40, 80, 160, 300, 300]);
  expect(other).not.toBe(owner);
  expect(runs.map(({ host }) => host)).toEqual([owner, owner, ...Array(6).fill(other)]);
  expect(fleet.view(other)?.guests[0]?.trouble).toContain("crashed soon after each of its last 8 starts");
  expect(notes("GUEST_CRASHED")).toHaveLength(3);
});

test.each<[string, (fleet: SmallFleet, owner: string) => void]>([
  ["ten minutes of running", (fleet) => fleet.advance(602_000)],
  ["another definition", (fleet) => fleet.setPolicy([promised("g", { definition: "mended" })])],
  [
    "an operator's retry",
    (fleet, owner) => fleet.deliver(owner, { kind: "operator", command: { kind: "retry", guest: "g" } }),
  ],
])("the crashes of a guest are forgotten after %s", (_what, reset) => {
  const { fleet, owner } = steady();
  crashed(fleet, 2);
  reset(fleet, owner);
  expect(fleet.view(owner)?.guests[0]?.trouble).toBeUndefined();
  expect(crashed(fleet, 1)).toEqual([{ afterS: 0, host: owner }]);
});

test("a crashed guest with on_crash=preserve is left as it is", () => {
  const { fleet, owner, seen } = steady();
  setDomainState(fleet, owner, "paused", "crashed");
  fleet.advance(30_000);
  expect(fleet.machine(owner).actions).toEqual([]);
  expect(seen()).toMatchObject({ phase: "suspended", reason: expect.stringContaining("on_crash=preserve") });
});

test("a guest whose disk is full is resumed at most four times in 40 s, and continues once there is space", () => {
  const { fleet, owner, seen, notes } = steady();
  let errors = 0;
  let isFull = true;
  fleet.advance(40_000, () => {
    if (!isFull || fleet.state(owner, "g") !== "running") return;
    errors += 1;
    setDomainState(fleet, owner, "paused", "io-error");
  });
  expect(errors).toBeGreaterThan(2);
  expect(errors).toBeLessThanOrEqual(4);
  expect(seen()).toMatchObject({ phase: "suspended", reason: expect.stringContaining("I/O error") });
  expect(notes("GUEST_IO_ERROR")).toHaveLength(1);
  isFull = false;
  fleet.advanceUntil(() => fleet.running("g").length === 1, 31_000);
  fleet.advance(60_000);
  expect(seen()?.phase).toBe("running");
});

test("a disk locked by the former owner is not a failed start: the claim is kept, and the guest starts within 2 s of the unlock", () => {
  const { fleet, owner } = steady();
  for (const host of hosts) fleet.machine(host).awaits = "disk";
  fleet.machine(owner).isPartitioned = true;
  fleet.advance(40_000);
  const [next = ""] = hosts.filter((host) => fleet.view(host)?.guests[0]?.owned === true && host !== owner);
  expect(fleet.view(next)?.guests[0]?.reason).toContain(`still locked by ${owner}`);
  expect(fleet.machine(next).notes.filter(({ code }) => code === "DISK_HELD")).toHaveLength(1);
  for (const host of hosts) fleet.machine(host).awaits = undefined;
  fleet.advanceUntil(() => fleet.running("g").length === 1, 2_000);
  expect(fleet.running("g")).toEqual([next]);
});

test.each([
  { title: "is not a crash, and causes no restart delay", rules: {}, isCrash: false },
  { title: "delays the failover if it counts as a run", rules: { countsFailedStartAsRun: () => true }, isCrash: true },
])("a refused start whose domain was briefly listed $title", ({ rules, isCrash }) => {
  const fleet = new SmallFleet({ hosts, guests: [promised("g")], rules });
  fleet.advanceUntil(() => fleet.running("g").length === 1, 10_000);
  fleet.advance(10_000);
  const [owner = ""] = fleet.running("g");
  const others = hosts.filter((host) => host !== owner);
  for (const host of others) fleet.machine(host).awaits = "disk";
  fleet.machine(owner).isPartitioned = true;
  fleet.advance(90_000);
  for (const host of others) fleet.machine(host).awaits = undefined;
  fleet.advance(2_000);
  const codes = others.flatMap((host) => fleet.machine(host).notes.map(({ code }) => code));
  expect({ hasEnded: codes.includes("GUEST_ENDED"), isOff: fleet.running("g").length === 0 }).toEqual({
    hasEnded: isCrash,
    isOff: isCrash,
  });
});

test("every host that failed to start a guest reports the reason", () => {
  const fleet = new SmallFleet({ hosts, guests: [promised("g")] });
  for (const host of hosts) fleet.machine(host).failing.add("start-paused");
  fleet.advance(60_000);
  for (const host of hosts) expect(fleet.view(host)?.guests[0]?.reason).toContain("no such image");
});

test("a guest that no host could start for a while runs soon after one can", () => {
  const fleet = new SmallFleet({ hosts, guests: [promised("g")] });
  for (const host of hosts) fleet.machine(host).failing.add("start-paused");
  fleet.advance(30_000);
  for (const host of hosts) fleet.machine(host).failing.clear();
  fleet.advanceUntil(() => fleet.running("g").length === 1, 15_000);
});

test("a copy that fails to resume for two minutes is destroyed, and the guest restarts", () => {
  const { fleet, owner, notes } = steady();
  const { process } = fleet.machine(owner).domains.get("g") ?? {};
  fleet.machine(owner).failing.add("resume");
  fleet.pauseByDeadMan(owner, "g");
  fleet.advance(90_000);
  expect(fleet.machine(owner).domains.get("g")?.process).toEqual(process);
  expect(notes("GUEST_STUCK")).toHaveLength(1);
  fleet.advanceUntil(() => fleet.machine(owner).actions.includes("destroy g"), 60_000);
  fleet.machine(owner).failing.delete("resume");
  fleet.advanceUntil(() => fleet.running("g").join() === owner, 5_000);
  expect(fleet.machine(owner).domains.get("g")?.process).not.toEqual(process);
});

test.each([
  ["the protocol has stopped waiting", 61_000, undefined],
  ["the agent has reported a timeout", 55_000, "failed"],
] as const)("a start that runs and then suspends the guest after %s is not a manual pause", (_when, ms, outcome) => {
  const { fleet, owner, notes } = steady();
  fleet.advance(60_000);
  fleet.machine(owner).hanging.add("start-paused");
  end(fleet, owner, "crashed");
  const act = fleet.lastAction(owner);
  if (act?.kind !== "start-paused") return expect.unreachable("the owner did not start the guest");
  fleet.advance(54_000);
  fleet.place(owner, "g", "running");
  fleet.observe(owner);
  fleet.advance(ms - 54_000);
  if (outcome !== undefined) fleet.deliver(owner, { kind: "act-done", act, outcome });
  fleet.advance(6_000);
  fleet.observe(owner);
  setDomainState(fleet, owner, "paused");
  fleet.advance(3_000);
  expect(notes("GUEST_PAUSED")).toEqual([]);
  expect(fleet.running("g")).toEqual([owner]);

  // An operator's pause is respected again soon after the start's result, or after a minute without one.
  if (outcome === undefined) fleet.deliver(owner, { kind: "act-done", act, outcome: "done" });
  fleet.advance(outcome === undefined ? 6_000 : 60_000);
  fleet.observe(owner);
  setDomainState(fleet, owner, "paused");
  fleet.advance(3_000);
  expect(notes("GUEST_PAUSED")).toHaveLength(1);
});

test("a queued start may execute the guest only with the claim and a lease, and is repeated if it was refused", () => {
  const { fleet, owner } = steady();
  const others = hosts.filter((host) => host !== owner);
  const refusal = (host: string) => fleet.machine(host).agent?.refusesExecution("g", fleet.now());
  fleet.advance(60_000);
  fleet.machine(owner).hanging.add("start-paused");
  end(fleet, owner, "crashed");
  const act = fleet.lastAction(owner);
  if (act?.kind !== "start-paused") return expect.unreachable("the owner did not start the guest");
  expect(refusal(owner)).toBeUndefined();
  for (const host of others) expect(refusal(host)).toBe("this host no longer has its claim");

  for (const host of others) fleet.powerOff(host);
  fleet.advance(10_000);
  expect(refusal(owner)).toBe("this host has no lease");
  fleet.machine(owner).hanging.clear();
  fleet.deliver(owner, { kind: "act-done", act, outcome: "too-late" });
  fleet.observe(owner);
  for (const host of others) fleet.powerOn(host);
  fleet.advanceUntil(() => fleet.running("g").join() === owner, 20_000);
});
