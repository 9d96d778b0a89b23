import { expect, test } from "vitest";
import { grantMs, profiles } from "../../src/base/profile.ts";
import { SmallFleet } from "../support/small-fleet.ts";
import { promised } from "../support/small-machine.ts";

const names = (count: number) => Array.from({ length: count }, (_, i) => `g${i}`);
const five = ["h1", "h2", "h3", "h4", "h5"];

function settled(change: Partial<ConstructorParameters<typeof SmallFleet>[0]> = {}): {
  fleet: SmallFleet;
  owner: string;
} {
  const fleet = new SmallFleet({ hosts: five, guests: [promised("g")], ...change });
  fleet.advanceUntil(() => fleet.running("g").length === 1, 10_000);
  fleet.advance(2_000);
  return { fleet, owner: fleet.running("g")[0] ?? "" };
}

test("every promised guest runs on exactly one host soon after the fleet starts, and the load is spread", () => {
  const fleet = new SmallFleet({ hosts: five, guests: names(20).map((g) => promised(g)) });
  fleet.advanceUntil(() => names(20).every((g) => fleet.running(g).length === 1), 6_000);
  const loads = five.map((h) => fleet.machine(h).domains.size);
  expect(Math.max(...loads)).toBeLessThanOrEqual(5);
});

test.each([
  ["lan", profiles.lan, 6_000],
  ["fast", profiles.fast, 4_000],
] as const)(
  "after a power cut a guest runs on another host within the failover bound (%s)",
  (_name, profile, limitMs) => {
    const { fleet, owner } = settled({ profile, voters: ["h1", "h2", "h3"] });
    fleet.powerOff(owner);
    const tookMs = fleet.advanceUntil(() => fleet.running("g").length === 1, 20_000);
    expect(tookMs).toBeLessThan(limitMs);
    expect(tookMs).toBeGreaterThan(grantMs(profile) - profile.renewMs - 100);
  },
);

test("the guests of an owner that dies soon after its first claim fail over, even if one voter never saw that owner", () => {
  const guests = names(6).map((g) => promised(g, { hasNoEarlierCopy: true }));
  const fleet = new SmallFleet({ hosts: ["h1", "h2", "h3"], guests, off: ["h3"] });
  fleet.advanceUntil(() => names(6).some((g) => fleet.running(g).includes("h2")), 10_000);
  fleet.powerOff("h2");
  fleet.powerOn("h3");
  fleet.advanceUntil(() => names(6).every((g) => fleet.running(g).length === 1), 45_000);
});

test("a partitioned host suspends its guest before another host starts it, and destroys its copy once the partition heals", () => {
  const { fleet, owner } = settled();
  fleet.machine(owner).isPartitioned = true;
  fleet.advanceUntil(() => fleet.running("g").some((h) => h !== owner), 10_000);
  expect(fleet.running("g")).toHaveLength(1);
  expect(fleet.state(owner, "g")).toBe("paused");
  fleet.machine(owner).isPartitioned = false;
  fleet.advanceUntil(() => fleet.state(owner, "g") === "off", 10_000);
  expect(fleet.view(owner)?.inc).toBe(2);
  fleet.advance(5_000);
  expect(fleet.running("g")).toHaveLength(1);
});

test("a short outage pauses nothing, a longer one pauses, and the host that still owns the guest resumes it", () => {
  const { fleet, owner } = settled();
  const cutAll = (cut: boolean) => {
    for (const m of fleet.machines.values()) m.isPartitioned = cut;
  };
  cutAll(true);
  fleet.advance(2_000);
  cutAll(false);
  fleet.advance(3_000);
  expect(fleet.machine(owner).actions.filter((a) => a.startsWith("suspend g"))).toEqual([]);
  cutAll(true);
  fleet.advance(30_000);
  expect(fleet.state(owner, "g")).toBe("paused");
  cutAll(false);
  fleet.advanceUntil(() => fleet.running("g").length === 1, 5_000);
  expect(fleet.running("g")).toEqual([owner]);
  expect(fleet.view(owner)?.inc).toBe(1);
});

test("the FENCE of a dead owner is sent with the PREPARE, and one FENCE covers all its guests", () => {
  const fleet = new SmallFleet({ hosts: ["h1", "h2", "h3"], guests: names(6).map((g) => promised(g)) });
  fleet.advance(6_000);
  const victim = fleet.running("g0")[0] ?? "";
  const survivors = fleet.config.voters.map((v) => v.host).filter((h) => h !== victim);
  const mine = names(6).filter((g) => fleet.running(g)[0] === victim);
  expect(mine.length).toBeGreaterThan(0);
  fleet.powerOff(victim);
  fleet.messages = [];
  fleet.advanceUntil(() => mine.every((g) => fleet.running(g).length === 1), 10_000);
  for (const host of survivors) {
    const sent = fleet.messages.filter((m) => m.from === host && m.to !== victim);
    const fences = sent.filter((m) => m.message.kind === "fence");
    if (fences.length === 0) continue;
    const prepares = sent.filter((m) => m.message.kind === "prepare" && m.message.guests.some((g) => mine.includes(g)));
    expect(prepares.some((p) => p.atMs === fences[0]?.atMs)).toBe(true);
    expect(fences.length).toBeLessThanOrEqual(survivors.length);
  }
});

test("a live owner is never fenced, however often others want its guest", () => {
  const { fleet, owner } = settled();
  fleet.messages = [];
  for (const host of five)
    if (host !== owner) fleet.deliver(host, { kind: "operator", command: { kind: "claim", guest: "g" } });
  fleet.advance(5_000);
  expect(fleet.messages.filter((m) => m.message.kind === "fence")).toEqual([]);
  expect(fleet.running("g")).toEqual([owner]);
});

test("a claimed guest is started paused, and resumed by a separate action", () => {
  const { fleet, owner } = settled();
  expect(fleet.machine(owner).actions.filter((a) => !a.startsWith("dead-man"))).toEqual(["start-paused g", "resume g"]);
});

test("the claim is durable and the dead-man's list names the guest before it is started", () => {
  const { fleet, owner } = settled();
  const { trace } = fleet.machine(owner);
  const at = (entry: string) => trace.indexOf(entry);
  expect(at("persist owned/g")).toBeGreaterThan(-1);
  expect(at("persist owned/g")).toBeLessThan(at("act start-paused g"));
  expect(trace.slice(at("persist owned/g"), at("act start-paused g"))).toContain("feed g");
});

test("the dead-man's file names the process and the pending resume before the resume is issued", () => {
  const { fleet, owner } = settled();
  const m = fleet.machine(owner);
  m.hanging.add("resume");
  m.actions = [];
  fleet.machine(owner).domains.clear();
  fleet.observe(owner);
  fleet.advanceUntil(() => m.actions.includes("resume g"), 5_000);
  expect(m.feed?.guests[0]).toMatchObject({ guest: "g", resumeInFlight: true, process: { pid: expect.any(Number) } });
});

test("a guest stays paused if its host loses the lease during a slow start", () => {
  const { fleet, owner } = settled();
  fleet.powerOff(owner);
  let twice = 0;
  const next = five.filter((h) => h !== owner);
  for (const h of next) fleet.machine(h).hanging.add("start-paused");
  fleet.advanceUntil(() => next.some((h) => fleet.machine(h).actions.includes("start-paused g")), 10_000);
  const slow = next.find((h) => fleet.machine(h).actions.includes("start-paused g")) ?? "";
  fleet.machine(slow).isPartitioned = true;
  for (const h of next) if (h !== slow) fleet.machine(h).hanging.clear();
  fleet.advance(9_000, () => {
    if (fleet.running("g").length > 1) twice += 1;
  });
  fleet.place(slow, "g", "paused");
  fleet.observe(slow);
  fleet.advance(3_000);
  expect(fleet.state(slow, "g")).toBe("paused");
  expect(twice).toBe(0);
});

test("nothing is started or resumed without the dead-man's heartbeat", () => {
  const fleet = new SmallFleet({ hosts: ["h1"], voters: ["h1"] });
  fleet.machine("h1").deadMan = undefined;
  fleet.advance(3_000);
  fleet.setPolicy([promised("g")]);
  fleet.advance(10_000);
  expect(fleet.machine("h1").actions.filter((a) => a.startsWith("start"))).toEqual([]);
  fleet.startDeadMan("h1");
  fleet.advanceUntil(() => fleet.running("g").length === 1, 10_000);
});

test("a host that cannot start a guest hands it to another host", () => {
  const { fleet, owner } = settled();
  const order = five.filter((h) => h !== owner);
  fleet.powerOff(owner);
  const refuse = (h: string) => {
    const m = fleet.machine(h);
    m.hanging.add("start-paused");
  };
  order.forEach(refuse);
  fleet.advanceUntil(() => order.some((h) => fleet.machine(h).actions.includes("start-paused g")), 10_000);
  const first = order.find((h) => fleet.machine(h).actions.includes("start-paused g")) ?? "";
  for (const h of order) if (h !== first) fleet.machine(h).hanging.clear();
  for (let failures = 1; failures <= 3; failures += 1) {
    fleet.advanceUntil(
      () => fleet.machine(first).actions.filter((a) => a === "start-paused g").length >= failures,
      20_000,
    );
    const action = { id: -1, guest: "g", why: "", kind: "start-paused" } as const;
    const ordered = fleet.lastAction(first) ?? action;
    fleet.deliver(first, { kind: "act-done", act: ordered, outcome: "failed", reason: "no disk" });
    fleet.observe(first);
  }
  fleet.advanceUntil(() => fleet.running("g").length === 1, 20_000);
  expect(fleet.running("g")[0]).not.toBe(first);
});

function claimTraffic(fleet: SmallFleet, sinceMs: number): number {
  return fleet.messages.filter(({ message, atMs }) => message.kind === "prepare" && atMs > sinceMs).length;
}

test("owners refresh their claims within 60 s, which brings a lagging voter up to date", () => {
  const { fleet, owner } = settled();
  const laggard = fleet.machine("h3").store;
  const before = laggard.get("voter-register/g");
  laggard.delete("voter-register/g");
  fleet.stopAgent("h3");
  fleet.startAgent("h3");
  fleet.advance(70_000);
  expect(before).toBeDefined();
  expect(laggard.get("voter-register/g")).toMatchObject({ value: { value: { owner } } });
});

test("a claim is refreshed every minute until all voters have acknowledged it, and then every ten minutes", () => {
  const { fleet, owner } = settled();
  const away = five.filter((h) => h !== owner && fleet.config.voters.some(({ host }) => host === h))[0] ?? "";
  fleet.stopAgent(away);
  fleet.advance(300_000);
  const repeated = claimTraffic(fleet, fleet.nowMs - 240_000);
  // Each refresh goes once to the two live voters, and twice to the stopped one.
  expect(repeated).toBeGreaterThanOrEqual(12);
  fleet.startAgent(away);
  fleet.advance(70_000);
  expect(fleet.machine(away).store.get("voter-register/g")).toMatchObject({ value: { value: { owner } } });
  const sinceMs = fleet.nowMs;
  fleet.advance(1_200_000);
  expect(claimTraffic(fleet, sinceMs)).toBe(2 * 3);
});

test("a host refreshes all its claims together, in one request to each voter", () => {
  const guests = names(60);
  const fleet = new SmallFleet({ hosts: ["h1", "h2", "h3"], guests: guests.map((g) => promised(g)) });
  fleet.advanceUntil(() => guests.every((g) => fleet.running(g).length === 1), 20_000);
  fleet.advance(120_000);
  const sinceMs = fleet.nowMs;
  fleet.advance(600_000);
  expect(claimTraffic(fleet, sinceMs)).toBe(3 * 3);
});

test("a host that crashed between winning a claim and persisting it claims the guest again immediately", () => {
  const { fleet, owner } = settled();
  const m = fleet.machine(owner);
  m.store.delete("owned/g");
  m.domains.clear();
  fleet.stopAgent(owner);
  fleet.startAgent(owner);
  const tookMs = fleet.advanceUntil(() => fleet.running("g").length === 1, 20_000);
  expect(fleet.running("g")).toEqual([owner]);
  expect(tookMs).toBeLessThan(4_000);
});

test("an unresponsive guest is resumed with backoff, and raises one GUEST_STUCK alarm", () => {
  const { fleet, owner } = settled();
  const { actions, notes, failing } = fleet.machine(owner);
  failing.add("resume");
  fleet.pauseByDeadMan(owner, "g");
  const before = actions.length;
  fleet.advance(60_000);
  const resumes = actions.slice(before).filter((action) => action === "resume g").length;
  expect(resumes).toBeGreaterThan(12);
  expect(resumes).toBeLessThan(20);
  expect(actions.slice(before)).not.toContain("destroy g");
  expect(notes.filter(({ code }) => code === "GUEST_STUCK")).toHaveLength(1);
});

test("resumes that hang raise one GUEST_STUCK alarm, and never end the guest", () => {
  const { fleet, owner } = settled({ hosts: ["h1"] });
  const { actions, notes, hanging } = fleet.machine(owner);
  const alarms = () => notes.filter(({ code }) => code === "GUEST_STUCK");
  hanging.add("resume");
  fleet.pauseByDeadMan(owner, "g");
  fleet.advance(55_000);
  expect(alarms()).toEqual([]);
  fleet.advance(35 * 60_000);
  expect(alarms()).toMatchObject([{ text: expect.stringContaining("resume did not return within 60 s") }]);
  expect(actions).not.toContain("destroy g");
});

test.each([
  ["destroy", "down"],
  ["suspend", "suspended"],
] as const)("a %s that hangs for a minute raises one GUEST_STUCK alarm", (kind, wanted) => {
  const { fleet, owner } = settled({ hosts: ["h1"] });
  const { actions, notes, hanging } = fleet.machine(owner);
  const alarms = () => notes.filter(({ code }) => code === "GUEST_STUCK");
  hanging.add("shutdown").add(kind);
  fleet.setPolicy([promised("g", { wanted })]);
  fleet.advanceUntil(() => actions.includes(`${kind} g`), 90_000);
  fleet.advance(55_000);
  expect(alarms()).toEqual([]);
  fleet.advance(5 * 60_000);
  expect(alarms()).toMatchObject([{ text: expect.stringContaining(`${kind} had no effect within 60 s`) }]);
});

test("resumes that never began raise no alarm and clear the resume-in-flight flag", () => {
  const { fleet, owner } = settled();
  const { hanging, notes } = fleet.machine(owner);
  hanging.add("resume");
  fleet.pauseByDeadMan(owner, "g");
  for (let times = 0; times < 8; times += 1) {
    const action = fleet.lastAction(owner);
    expect(action?.kind).toBe("resume");
    if (action === undefined) return;
    expect(fleet.machine(owner).feed?.guests).toMatchObject([{ guest: "g", resumeInFlight: true }]);
    fleet.deliver(owner, { kind: "act-done", act: action, outcome: "too-late", reason: "its lease was over" });
    expect(fleet.machine(owner).feed?.guests).toMatchObject([{ guest: "g", resumeInFlight: false }]);
    fleet.observe(owner);
    fleet.advanceUntil(() => fleet.lastAction(owner) !== action, 2_000);
  }
  expect(notes.filter(({ code }) => code === "GUEST_STUCK")).toEqual([]);
});

test("a resume that never began does not clear the in-flight flag of an earlier resume, which may still take effect", () => {
  const { fleet, owner } = settled();
  const { hanging } = fleet.machine(owner);
  hanging.add("resume");
  fleet.pauseByDeadMan(owner, "g");
  const first = fleet.lastAction(owner);
  fleet.advanceUntil(() => fleet.lastAction(owner) !== first, 70_000);
  for (const action of [fleet.lastAction(owner), first]) {
    expect(action?.kind).toBe("resume");
    if (action !== undefined) fleet.deliver(owner, { kind: "act-done", act: action, outcome: "too-late" });
    expect(fleet.machine(owner).feed?.guests).toMatchObject([{ guest: "g", resumeInFlight: true }]);
  }
});

test("the last advert of a host that lost power raises no duplicate alarm once its guest runs elsewhere", () => {
  const { fleet, owner } = settled({ witnesses: ["w"], off: ["w"] });
  // A witness has no policy.
  fleet.machine("w").policy = [];
  fleet.powerOn("w");
  fleet.advance(3_000);
  fleet.powerOff(owner);
  fleet.advanceUntil(() => fleet.running("g").length === 1, 10_000);
  fleet.advance(3_000);
  const alarms = [...fleet.machines.values()].flatMap(({ notes }) => notes.filter((n) => n.code === "DUPLICATE_GUEST"));
  expect(alarms).toEqual([]);
});

test.each([
  ["paused", []],
  ["running", ["g (uuid-g) runs on"]],
] as const)("a stale copy that shuts down is a duplicate only if it executed before: it was %s", (state, expected) => {
  const { fleet, owner } = settled();
  const { domains, hanging } = fleet.machine(owner);
  fleet.drop = (from, to) => from === owner || to === owner;
  fleet.advanceUntil(() => fleet.running("g").some((host) => host !== owner), 10_000);
  hanging.add("destroy").add("suspend");
  fleet.drop = () => false;
  fleet.advanceUntil(() => fleet.lastAction(owner)?.kind === "destroy", 10_000);
  const copy = domains.get("g");
  for (const change of [{ state }, { state: "running", isShuttingDown: true }] as const) {
    if (copy !== undefined) domains.set("g", { ...copy, ...change });
    fleet.observe(owner);
  }
  fleet.advance(3_000);
  const alarms = fleet.machine(owner).notes.filter(({ code }) => code === "DUPLICATE_GUEST");
  expect(alarms.map(({ text }) => text.replace(/ h\d, h\d$/, ""))).toEqual(expected);
});

test.each([{ unknownReason: "no answer" }, { isShuttingDown: true }] as const)(
  "a host raises no duplicate alarm about a copy that it has not seen executing: %o",
  (doubt) => {
    const { fleet, owner } = settled();
    const { domains, hanging } = fleet.machine(owner);
    const copy = domains.get("g");
    fleet.drop = (from, to) => from === owner || to === owner;
    fleet.advanceUntil(() => fleet.running("g").some((host) => host !== owner), 10_000);
    fleet.drop = () => false;
    fleet.advanceUntil(() => !fleet.running("g").includes(owner) && domains.get("g")?.state !== "paused", 10_000);
    hanging.add("destroy").add("suspend");
    if (copy !== undefined) domains.set("g", { ...copy, state: "running", ...doubt });
    fleet.observe(owner);
    fleet.advance(3_000);
    expect(fleet.machine(owner).notes.filter(({ code }) => code === "DUPLICATE_GUEST")).toEqual([]);
  },
);

test("a host advertises its load as soon as it has claimed its guests", () => {
  const fleet = new SmallFleet({ hosts: five, guests: names(10).map((g) => promised(g)) });
  fleet.advanceUntil(() => names(10).every((g) => fleet.running(g).length === 1), 6_000);
  fleet.advance(500);
  const advertised = new Map<string, number>();
  for (const { message } of fleet.messages)
    if (message.kind === "gossip-push")
      for (const { origin, body } of message.entries) if (body?.kind === "host") advertised.set(origin, body.load);
  for (const host of five) expect(advertised.get(host)).toBe(fleet.machine(host).domains.size);
});

test("a dead host's guest fails over even if one of the two remaining voters missed that host's new incarnation", () => {
  const fleet = new SmallFleet({ hosts: ["h1", "h2", "h3"], guests: [promised("g")] });
  fleet.advanceUntil(() => fleet.running("g").length === 1, 10_000);
  const [owner = ""] = fleet.running("g");
  const [next = "", missing = ""] = fleet.config.voters.map(({ host }) => host).filter((host) => host !== owner);
  fleet.powerOff(owner);
  fleet.advanceUntil(() => fleet.running("g").length === 1, 10_000);
  // A majority learns of the owner's second incarnation, but this voter does not.
  fleet.drop = (from, to, { kind }) => from === owner && to === missing && kind === "renew";
  fleet.powerOn(owner);
  fleet.advanceUntil(() => fleet.view(owner)?.inc === 2 && (fleet.view(owner)?.leaseRemainingMs ?? 0) > 0, 20_000);
  for (const host of [next, missing])
    fleet.deliver(host, { kind: "operator", command: { kind: "release", guest: "g", to: owner } });
  fleet.advanceUntil(() => fleet.running("g").includes(owner), 20_000);
  fleet.advance(3_000);
  fleet.powerOff(owner);
  fleet.advanceUntil(() => fleet.running("g").some((host) => host !== owner), 10_000);
});

test("a guest that its rebooted owner cannot start fails over although the claimant's own voter missed the claim", () => {
  const fleet = new SmallFleet({ hosts: ["h1", "h2", "h3"], guests: [promised("g", { eligible: false })] });
  fleet.drop = (_from, to, { kind }) => to === "h2" && kind === "accept";
  fleet.setPolicy([promised("g")], "h1");
  fleet.advanceUntil(() => fleet.running("g").length === 1, 10_000);
  fleet.powerOff("h1");
  fleet.powerOn("h1");
  fleet.deliver("h1", { kind: "readiness", host: "h1", obstacles: [{ guest: "g", why: "its bridge is missing" }] });
  fleet.setPolicy([promised("g")], "h1");
  fleet.drop = (from, to, { kind }) =>
    from === "h1" && (kind === "prepare" || (to === "h2" && kind === "prepare-reply"));
  fleet.advance(15_000);
  fleet.deliver("h2", { kind: "readiness", host: "h1", obstacles: [{ guest: "g", why: "its bridge is missing" }] });
  fleet.setPolicy([promised("g")], "h2");
  fleet.advanceUntil(() => fleet.running("g").join() === "h2", 20_000);
});
