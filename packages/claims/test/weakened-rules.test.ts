/** Random schedules seldom exercise these rules, so each is weakened here in a scenario that needs it. */
import { describe, expect, test } from "vitest";
import { grantMs, profiles } from "../src/base/profile.ts";
import { after, type Now } from "../src/base/time.ts";
import type { Message } from "../src/formats/messages.ts";
import { createDeadManWith, productionRules, type Rules } from "../src/testing.ts";
import { SmallFleet } from "./support/small-fleet.ts";
import { promised } from "./support/small-machine.ts";

const hosts = ["h1", "h2", "h3", "h4"];

function settled(rules: Partial<Rules>): { fleet: SmallFleet; owner: string } {
  const fleet = new SmallFleet({ hosts, guests: [promised("g")], rules });
  fleet.advanceUntil(() => fleet.running("g").length === 1, 10_000);
  fleet.advance(6_000);
  return { fleet, owner: fleet.running("g")[0] ?? "" };
}

/** `unsafe` runs the scenario and returns whether a guarantee was violated. */
function withAndWithoutRule(name: string, rules: Partial<Rules>, unsafe: (rules: Partial<Rules>) => boolean): void {
  describe(name, () => {
    test("is safe under the production rules", () => expect(unsafe({})).toBe(false));
    test("is unsafe when the rule is weakened", () => expect(unsafe(rules)).toBe(true));
  });
}

withAndWithoutRule(
  "accepting replies to an earlier agent run",
  { acceptsReply: () => true, nextLife: (life) => life },
  (rules) => {
    const { fleet, owner } = settled(rules);
    const held: { readonly from: string; readonly message: Message }[] = [];
    fleet.stopAgent(owner);
    fleet.drop = (from, to, message) => {
      if (to !== owner || message.kind !== "renew-reply") return false;
      held.push({ from, message });
      return true;
    };
    fleet.startAgent(owner);
    fleet.advance(100);
    fleet.stopAgent(owner);
    fleet.advance(20_000);
    // Replies to attempt 1 of the earlier agent run arrive while attempt 1 of this run is in progress.
    fleet.startAgent(owner);
    for (const { from, message } of held.splice(0)) fleet.deliver(owner, { kind: "message", from, message });
    return (fleet.view(owner)?.leaseRemainingMs ?? 0) > 0;
  },
);

withAndWithoutRule(
  "beginning a new incarnation before the old one's guests are confirmed off",
  { mayReincarnate: () => true },
  (rules) => {
    const { fleet, owner } = settled(rules);
    const m = fleet.machine(owner);
    m.isPartitioned = true;
    fleet.advanceUntil(() => fleet.running("g").some((h) => h !== owner), 12_000);
    m.hanging.add("destroy");
    m.isPartitioned = false;
    fleet.advance(4_000);
    return (fleet.view(owner)?.inc ?? 0) > 1 && fleet.state(owner, "g") !== "off";
  },
);

withAndWithoutRule(
  "beginning a new incarnation while the dead-man holds writes back",
  { lateWrites: { ...productionRules.lateWrites, mayRejoin: () => true } },
  (rules) => {
    const { fleet, owner } = settled(rules);
    const m = fleet.machine(owner);
    m.isPartitioned = true;
    fleet.advanceUntil(() => fleet.running("g").some((h) => h !== owner), 12_000);
    m.deadMan = undefined;
    fleet.deliver(owner, { kind: "dead-man-alive", holdsWrites: true });
    m.isPartitioned = false;
    fleet.advance(4_000);
    return (fleet.view(owner)?.inc ?? 0) > 1 || m.feed?.isFenced !== true;
  },
);

test("a voter clock that is 40 % fast, with timings computed for 0.1 %, allows a fence before the host has stopped its guests", () => {
  const { lan } = profiles;
  const deadMs = lan.fenceMs + lan.stopMs;
  const fenceAtMs = (voterRate: number) => grantMs(lan) / voterRate;
  expect(fenceAtMs(1 + lan.rho)).toBeGreaterThan(deadMs / (1 - lan.rho));
  expect(fenceAtMs(1.4)).toBeLessThan(deadMs);
});

withAndWithoutRule(
  "treating a paused guest with a resume in flight as stopped",
  { isStopped: (_guest, state) => state !== "running" && state !== "unknown" },
  (rules) => {
    const deadMan = createDeadManWith({ ...productionRules, ...rules });
    const guest = { guest: "g", uuid: "u", resumeInFlight: true, onIsolated: { kind: "pause" } } as const;
    const feed = {
      bootId: "b",
      deadline: { bootMs: 1_000, monoMs: 1_000 },
      killMs: 500,
      stopMs: 1_000,
      pollMs: 100,
      guests: [guest],
    };
    const at = (ms: number): Now => ({ bootMs: ms, monoMs: ms });
    deadMan.step({ kind: "start", bootId: "b", feed, guests: [] }, at(500));
    let killed = false;
    for (let ms = 600; ms <= 2_500; ms += 100) {
      deadMan.step({ kind: "poll", feed }, at(ms));
      for (const action of deadMan.takeReady().act) {
        killed ||= action.kind === "kill";
        if (action.kind === "suspend" || action.kind === "let-go")
          deadMan.step({ kind: "act-done", act: action, outcome: "done" }, at(ms));
      }
      if (!killed) deadMan.step({ kind: "observed", guests: [{ guest: "g", state: "paused" }] }, at(ms));
    }
    // At 3 s libvirtd would recover and execute the resume that it received before the deadline.
    return !killed;
  },
);

withAndWithoutRule("counting a lease from the reply", { leaseStart: (_sentAt, ackedAt) => ackedAt }, (rules) => {
  const { fleet, owner } = settled(rules);
  fleet.drop = (from, to, message) => {
    if (to !== owner || message.kind !== "renew-reply" || from === owner) return false;
    fleet.at(3_500, () => fleet.deliver(owner, { kind: "message", from, message }));
    return true;
  };
  fleet.advance(8_000);
  let unsafe = false;
  fleet.drop = (from, to, message) => {
    if (from === owner && to !== owner && message.kind === "renew") return true;
    if (to !== owner || message.kind !== "renew-reply" || from === owner) return false;
    fleet.at(3_500, () => fleet.deliver(owner, { kind: "message", from, message }));
    return true;
  };
  fleet.advance(15_000, () => {
    if (fleet.running("g").length > 1) unsafe = true;
  });
  return unsafe;
});

withAndWithoutRule("failing over without fencing the owner's incarnation", { needsFence: () => false }, (rules) => {
  const { fleet, owner } = settled(rules);
  fleet.drop = (from, _to, message) => from === owner && message.kind === "gossip-push";
  for (const host of hosts)
    if (host !== owner) {
      fleet.stopAgent(host);
      fleet.startAgent(host);
    }
  let unsafe = false;
  for (const host of hosts)
    if (host !== owner) fleet.deliver(host, { kind: "operator", command: { kind: "claim", guest: "g" } });
  fleet.advance(12_000, () => {
    if (fleet.running("g").length > 1) unsafe = true;
  });
  return unsafe;
});

withAndWithoutRule(
  "resuming a found copy after another host has run the guest",
  { keepsFoundCopy: () => true },
  (rules) => {
    const { fleet, owner } = settled(rules);
    const other = hosts.find((h) => h !== owner) ?? "";
    // A stale paused copy on a host that is partitioned for a while.
    fleet.machine(other).isPartitioned = true;
    fleet.place(other, "g", "paused", 1);
    const old = fleet.machine(other).domains.get("g")?.process?.pid;
    fleet.advance(2_000);
    fleet.deliver(owner, { kind: "operator", command: { kind: "release", guest: "g", to: other } });
    fleet.advance(1_000);
    fleet.machine(other).isPartitioned = false;
    fleet.advanceUntil(() => fleet.running("g").length === 1, 20_000);
    const [now = ""] = fleet.running("g");
    return fleet.machine(now).domains.get("g")?.process?.pid === old;
  },
);

withAndWithoutRule("mistaking a pause by the dead-man for a manual pause", { isPausedByHand: () => true }, (rules) => {
  const { fleet } = settled(rules);
  for (const m of fleet.machines.values()) m.isPartitioned = true;
  fleet.advance(8_000);
  for (const m of fleet.machines.values()) m.isPartitioned = false;
  fleet.advance(30_000);
  return fleet.running("g").length === 0;
});

withAndWithoutRule(
  "omitting a copy from gossip mode from the dead-man's list while it is being claimed",
  { protectsAdopted: () => false },
  (rules) => {
    const fleet = new SmallFleet({ hosts, guests: [promised("g", { mode: "gossip" })], rules });
    fleet.advanceUntil(() => fleet.running("g").length === 1, 10_000);
    fleet.advance(5_000);
    fleet.setPolicy([promised("g")]);
    fleet.advance(500);
    fleet.stopAgent(fleet.running("g")[0] ?? "");
    let unsafe = false;
    fleet.advance(20_000, () => {
      if (fleet.running("g").length > 1) unsafe = true;
    });
    return unsafe;
  },
);

withAndWithoutRule(
  "restoring memory that was saved before another host had the guest",
  { restoresSaved: () => true },
  (rules) => {
    const { fleet, owner } = settled(rules);
    fleet.powerOff(owner);
    const starts = () =>
      hosts.map((host) => fleet.lastAction(host)).filter((action) => action?.kind === "start-paused");
    fleet.advanceUntil(() => starts().length > 0, 20_000);
    return starts().some((action) => action !== undefined && "restores" in action && action.restores === true);
  },
);

withAndWithoutRule(
  "no hold-down or grace, so that the first host to reconnect after an outage fences the others",
  { holdDownMs: () => 0, standby: { ...productionRules.standby, outageGraceMs: () => 0 } },
  (rules) => {
    const { fleet } = settled(rules);
    const cut = (hostsCut: readonly string[], value: boolean) => {
      for (const h of hostsCut) fleet.machine(h).isPartitioned = value;
    };
    cut(hosts, true);
    fleet.advance(30_000);
    // The owner reconnects 2 s after the other hosts.
    const owner = [...fleet.machines.keys()].find((h) => fleet.state(h, "g") === "paused") ?? "";
    cut(
      hosts.filter((h) => h !== owner),
      false,
    );
    fleet.advance(2_000);
    cut([owner], false);
    fleet.advance(10_000);
    return fleet.running("g")[0] !== owner;
  },
);

test("a deadline that has passed for the voter has always passed for the holder, on any two clock readings", () => {
  const now: Now = { bootMs: 0, monoMs: 0 };
  const until = after(now, 1_000);
  for (const [bootMs, monoMs] of [
    [1_000, 0],
    [0, 1_000],
    [999, 999],
    [1_000, 1_000],
  ] as const) {
    const then = { bootMs, monoMs };
    if (productionRules.voterPassed(until, then)) expect(productionRules.holderPassed(until, then)).toBe(true);
  }
});
