import type { AgentSnapshot } from "@berth/agent/status/agent-snapshot";
import { type Profile, profiles } from "@berth/claims";
import { beforeEach, expect, it } from "vitest";
import { type FakeAgent, startFakeFleet } from "../support/fake-agent.ts";
import { fleetEvents, fleetSnapshot } from "../support/fleet-fixture.ts";
import { run } from "../support/terminal-double.ts";

const base = fleetSnapshot();
const none = { state: "absent" } as const;
const fed = { state: "fed", timeoutMs: 5_000 } as const;

let agent: FakeAgent;
beforeEach(async () => {
  ({ agent } = await startFakeFleet());
  agent.setSnapshot(upgraded());
});

const berth = (line: string) => run([...line.split(" "), "--socket", agent.socketPath]);

/** Builds a snapshot of a fleet without watchdogs. The voters h1, h2 and w are reachable; h3 is not. */
function upgraded(change: Partial<AgentSnapshot> = {}, profile: Profile = profiles.lan): AgentSnapshot {
  return fleetSnapshot({
    watchdogs: new Map(Object.entries({ h1: none, h2: none })),
    claims: { ...base.claims, config: { ...base.claims.config, profile } },
    ...change,
  });
}

const allIn = (state: "up" | "down") => upgraded().peers.map((peer) => ({ ...peer, state }));
const withDevices = (devices: Record<string, object>, profile?: Profile) =>
  upgraded({ peers: allIn("up"), watchdogs: new Map(Object.entries(devices)) as never }, profile);

it("lists the profiles and marks the current one", async () => {
  expect((await berth("fleet profile")).stdout).toMatch(/^lan +yes +4s +5\.1s +-$/m);
  const response = JSON.parse((await berth("fleet profile -o json")).stdout);
  expect(response).toMatchObject({ kind: "ProfileList", profile: "lan" });
  expect(response.items).toHaveLength(Object.keys(profiles).length);
});

it("waits for the change, and names the hosts that missed it", async () => {
  const result = berth("fleet profile fast -o json --operator ann");
  await expect.poll(() => agent.operated).toEqual([{ kind: "change-profile", profile: profiles.fast }]);
  agent.setSnapshot(upgraded({}, profiles.fast));
  expect(JSON.parse((await result).stdout).items).toMatchObject([
    { act: "fleet profile", outcome: "done", profile: "fast", previous: "lan", left_out: ["h3"], operator: "ann" },
  ]);
});

it("sends no command if the profile is already in force", async () => {
  expect(JSON.parse((await berth("fleet profile lan -o json")).stdout).items).toMatchObject([{ outcome: "unchanged" }]);
  expect(agent.operated).toEqual([]);
});

it("fails if a concurrent change wins", async () => {
  const result = berth("fleet profile fast");
  await expect.poll(() => agent.operated).toHaveLength(1);
  agent.emitEvent({
    ...(fleetEvents[0] as (typeof fleetEvents)[0]),
    id: 999,
    code: "CHANGE_REFUSED",
    text: "came first",
  });
  expect(await result).toMatchObject({ exitCode: 6, stderr: expect.stringContaining("came first") });
});

const hold = { orders: [{ subject: "fleet", serial: 1, remainingMs: 60_000 }], isSettled: true } as const;
const observers = { ...base.members, members: base.members.members.map((m) => ({ ...m, role: "observer" as const })) };

it.each<[string, AgentSnapshot, number, string]>([
  ["slow", upgraded(), 64, "is one of fast, lan"],
  ["fast", upgraded({ members: observers }), 5, "h1 is an observer"],
  ["fast", upgraded({ claims: { ...base.claims, holds: hold } }), 6, "the fleet is held"],
  ["fast", upgraded({ peers: allIn("down") }), 6, "unreachable: h2, w"],
  ["standard", withDevices({ h3: { ...fed, timeoutMs: 30_000 } }), 6, "too little time for the watchdog device of h3"],
  ["lan", withDevices({ h1: fed, h2: fed, h3: none }, profiles.standard), 6, "the watchdog device of h2 ("],
])("refuses profile %s (case %#)", async (name, snapshot, exitCode, reason) => {
  agent.setSnapshot(snapshot);
  expect(await berth(`fleet profile ${name}`)).toMatchObject({ exitCode, stderr: expect.stringContaining(reason) });
  expect(agent.operated).toEqual([]);
});

it.each<[string, AgentSnapshot]>([
  ["standard", withDevices({ h1: fed, h2: fed, h3: fed })],
  ["standard", upgraded()],
  ["standard --ignore-watchdog", withDevices({ h3: { ...fed, timeoutMs: 30_000 } })],
])("requests profile %s and reports a timeout", async (words, snapshot) => {
  agent.setSnapshot(snapshot);
  const result = await berth(`fleet profile ${words} --timeout 0s`);
  expect(result).toMatchObject({ exitCode: 1, stderr: expect.stringContaining("the change continues") });
  expect(agent.operated).toEqual([{ kind: "change-profile", profile: profiles.standard }]);
});
