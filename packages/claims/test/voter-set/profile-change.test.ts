import { expect, test } from "vitest";
import { grantMs, type Profile, profiles } from "../../src/index.ts";
import type { Rules } from "../../src/testing.ts";
import { SmallFleet } from "../support/small-fleet.ts";
import { promised } from "../support/small-machine.ts";

const { fast, lan, wan } = profiles;
const hosts = ["h1", "h2", "h3", "h4"];

/** Voters on h1 to h3, and a guest that only h4 may run. */
function running(profile: Profile, rules: Partial<Rules> = {}): SmallFleet {
  const fleet = new SmallFleet({ hosts, profile, rules });
  fleet.setPolicy([promised("g")], "h4");
  fleet.advanceUntil(() => fleet.running("g").length === 1, 60_000);
  fleet.advance(grantMs(profile));
  return fleet;
}

const requestChange = (fleet: SmallFleet, profile: Profile) =>
  fleet.deliver("h1", { kind: "operator", command: { kind: "change-profile", profile } });
const profileOn = (fleet: SmallFleet, host: string) => fleet.view(host)?.config.profile.name;
const quarantineMs = (fleet: SmallFleet) => fleet.view("h2")?.voter?.quarantineMs ?? Number.NaN;
const suspends = (fleet: SmallFleet) => fleet.machine("h4").actions.filter((action) => action.includes("suspend"));

function change(fleet: SmallFleet, profile: Profile): void {
  requestChange(fleet, profile);
  fleet.advanceUntil(() => fleet.view("h2")?.voter?.active === true && profileOn(fleet, "h2") === profile.name, 500);
}

function restart(fleet: SmallFleet, host: string): void {
  fleet.stopAgent(host);
  fleet.startAgent(host);
}

const pairs = [fast, lan, wan].flatMap((from) => [fast, lan, wan].flatMap((to) => (to === from ? [] : [{ from, to }])));

test.each(pairs)(
  "$from.name changes to $to.name without a pause, and voters wait for the longer of the two leases",
  ({ from, to }) => {
    const fleet = running(from);
    change(fleet, to);
    expect(quarantineMs(fleet)).toBeGreaterThan(Math.max(grantMs(from), grantMs(to)) - 50);
    fleet.advance(from.fenceMs + to.fenceMs);
    expect(hosts.map((host) => profileOn(fleet, host))).toEqual(hosts.map(() => to.name));
    expect(suspends(fleet)).toEqual([]);
    expect(fleet.machine("h4").feed).toMatchObject({ killMs: to.killMs, stopMs: to.stopMs });
    expect(fleet.view("h4")?.leaseRemainingMs).toBeLessThanOrEqual(to.fenceMs);
    expect(fleet.view("h4")?.leaseRemainingMs).toBeGreaterThan(to.fenceMs - to.renewMs - 50);
  },
);

/** Lets only every fourth request of each ballot reach a voter, so that its first round takes 1.5 s. */
function slowDownVoters(fleet: SmallFleet): void {
  const requests = new Map<string, number>();
  fleet.drop = (_from, to, message) => {
    if (message.kind !== "propose-config" || message.phase !== "prepare") return false;
    const key = `${to}/${message.ballot.n}`;
    requests.set(key, (requests.get(key) ?? 0) + 1);
    return (requests.get(key) ?? 0) < 4;
  };
}

test("a change seals no voter while the voters answer too slowly for leases to outlast it", () => {
  const fleet = running(lan);
  slowDownVoters(fleet);
  requestChange(fleet, wan);
  fleet.advance(10_000);
  expect(fleet.messages.filter(({ message }) => message.kind === "seal")).toEqual([]);
  fleet.drop = () => false;
  fleet.advanceUntil(() => profileOn(fleet, "h4") === "wan", 2_000);
});

test("a change that slow voters have delayed for 30 s continues with a warning", () => {
  const fleet = running(lan);
  slowDownVoters(fleet);
  requestChange(fleet, wan);
  fleet.advanceUntil(() => profileOn(fleet, "h4") === "wan", 35_000);
  const warnings = fleet.machine("h1").notes.filter(({ code }) => code === "VOTERS_SLOW");
  expect(warnings.map(({ text }) => text)).toEqual([
    expect.stringContaining("waits for up to 30 s"),
    expect.stringContaining("may pause guests"),
  ]);
});

test("a host whose first renewal under a longer profile precedes the activation retries within its old lease", () => {
  const fleet = running(fast);
  fleet.drop = (_from, _to, { kind }) => kind === "activate";
  requestChange(fleet, wan);
  fleet.advance(500);
  expect(profileOn(fleet, "h4")).toBe("wan");
  fleet.drop = () => false;
  fleet.advance(5_000);
  expect(suspends(fleet)).toEqual([]);
});

test.each([
  ["production rules", {}, true],
  ["a weakened rule that applies them immediately", { deadManMs: (_before: number, ms: number) => ms }, false],
])("the dead-man gets longer times only with a lease of the longer profile: %s", (_name, rules, holds) => {
  const fleet = running(lan, rules);
  fleet.drop = (_from, to, { kind }) => to === "h4" && kind === "renew-reply";
  change(fleet, wan);
  fleet.advance(100);
  restart(fleet, "h4");
  expect(profileOn(fleet, "h4")).toBe("wan");
  expect(fleet.machine("h4").feed?.stopMs === lan.stopMs).toBe(holds);
});

test("an agent that restarts without a policy gives the dead-man the times of a shorter profile", () => {
  const fleet = running(wan);
  fleet.machine("h4").policy = undefined;
  restart(fleet, "h4");
  change(fleet, fast);
  fleet.advance(100);
  expect(fleet.machine("h4").feed).toMatchObject({ stopMs: fast.stopMs, guests: [{ guest: "g" }] });
});

test("a restarted voter repeats the longer profile's quarantine only until it has served it in full once", () => {
  const fleet = running(wan);
  change(fleet, fast);
  fleet.advance(10_000);
  restart(fleet, "h2");
  expect(quarantineMs(fleet)).toBe(grantMs(wan));
  fleet.advance(grantMs(wan) + 1_000);
  restart(fleet, "h2");
  expect(quarantineMs(fleet)).toBe(grantMs(fast));
});

test("after a change to a shorter profile, changing back is possible immediately, and other changes wait for the old leases", () => {
  const fleet = running(wan);
  change(fleet, fast);
  change(fleet, wan);
  change(fleet, fast);
  requestChange(fleet, lan);
  const tookMs = fleet.advanceUntil(() => profileOn(fleet, "h2") === "lan", grantMs(wan));
  expect(tookMs + grantMs(lan)).toBeGreaterThan(grantMs(wan) - 50);
  expect(suspends(fleet)).toEqual([]);
});

test("a quorum reset keeps the quarantine for the longer profile", () => {
  const fleet = running(wan);
  change(fleet, fast);
  for (const host of ["h1", "h3"]) fleet.powerOff(host);
  const reset = {
    voters: [{ voter: "disk-h2", host: "h2" }],
    deadHosts: ["h1", "h3"],
    operator: "ops",
    reason: "fire",
  };
  fleet.deliver("h2", { kind: "operator", command: { kind: "reset-quorum", ...reset } });
  fleet.advanceUntil(() => fleet.view("h2")?.config.reset !== undefined, 500);
  expect(quarantineMs(fleet)).toBeGreaterThan(grantMs(wan) - 50);
});

test("a host that was off during a profile change adopts the new profile when it returns", () => {
  const fleet = running(lan);
  fleet.powerOff("h4");
  change(fleet, fast);
  fleet.powerOn("h4");
  fleet.advanceUntil(() => fleet.running("g").length === 1, 30_000);
  expect(profileOn(fleet, "h4")).toBe("fast");
  expect(fleet.view("h4")?.leaseRemainingMs).toBeLessThanOrEqual(fast.fenceMs);
});
