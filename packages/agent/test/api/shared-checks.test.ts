import { protocolFeatures } from "@berth/p2p/transport/protocol-names";
import { expect, it } from "vitest";
import { fakeAgent } from "../../../../test/support/fake-agent.ts";
import { buildSnapshot } from "../../../../test/support/snapshot-builder.ts";
import { restore } from "../../src/commands/backups/restore.ts";
import { requireLevel } from "../../src/operations/member-checks.ts";
import { requireUsablePool } from "../../src/operations/setting-checks.ts";
import type { AgentSnapshot } from "../../src/status/agent-snapshot.ts";
import { ApiFixture } from "./api-fixture.ts";

const operator = "ann";
const hosts = ["h1", "h2", "h3", "h4", "h5"];
const voter = (host: string) => ({ host, voter: `disk-${host}` });

/** h1 to h3 vote. h4 has the role member. */
function fleet(silent = {}): AgentSnapshot {
  const snapshot = buildSnapshot({ hosts, guests: { web1: "h1" }, silent });
  const members = snapshot.members.members.map(
    (each) => ({ ...each, role: each.hostId === "h4" ? "member" : "voter" }) as const,
  );
  const config = { ...snapshot.claims.config, voters: hosts.slice(0, 3).map(voter) };
  return {
    ...snapshot,
    members: { ...snapshot.members, members },
    peers: snapshot.peers.map((peer) => ({
      ...peer,
      member: members[hosts.indexOf(peer.member.hostId)] ?? peer.member,
    })),
    claims: { ...snapshot.claims, config, votersNeeded: 2 },
  };
}

function isolated(): AgentSnapshot {
  const snapshot = fleet({ h2: 60, h3: 60, h4: 60, h5: 60 });
  return { ...snapshot, claims: { ...snapshot.claims, leaseRemainingMs: 0, votersHeard: 1 } };
}

async function operate(snapshot: AgentSnapshot, body: object) {
  const fixture = new ApiFixture();
  const { agent } = await fixture.serve({ agent: fakeAgent(() => snapshot) });
  const { status, text } = await fixture.raw("POST", "/v1/operate", JSON.stringify({ ...body, operator }));
  return { status, body: JSON.parse(text), operated: agent.operated };
}

const reset = { kind: "reset-quorum", deadHosts: hosts.slice(1), reason: "fire" };
const change = (...voters: object[]) => ({ kind: "change-voters", voters });

it.each<[string, AgentSnapshot, object]>([
  ["h5: unreachable and not named", isolated(), { ...reset, deadHosts: ["h2", "h3", "h4"] }],
  ["1, 3, 5 or 7 different voters", isolated(), { ...reset, voters: [voter("h1"), voter("h2")] }],
  ["1, 3, 5 or 7 different voters", fleet(), change(voter("h1"), voter("h2"))],
  ["1, 3, 5 or 7 different voters", fleet(), change(voter("h1"), voter("h2"), { host: "h2", voter: "other" })],
  ['has no host "h9"', fleet(), change(voter("h9"))],
  ["other is not the disk of h5", fleet(), change({ host: "h5", voter: "other" })],
  ["h4 has the role member", fleet(), change(voter("h4"))],
  ["h5 is unreachable", fleet({ h5: 60 }), { ...change(voter("h5")), force: true }],
])("refuses a request that is not strict: %s", async (reason, snapshot, command) => {
  const { body, operated } = await operate(snapshot, { ...command, strict: false });
  expect(body.error?.message).toContain(reason);
  expect(operated).toEqual([]);
});

it.each<[AgentSnapshot, object]>([
  [isolated(), reset],
  [fleet({ h2: 60 }), change(voter("h1"), voter("h2"), voter("h5"))],
])("accepts a reset or a change of voters that the CLI would accept: %#", async (snapshot, command) => {
  expect(await operate(snapshot, command)).toMatchObject({ status: 202, operated: [expect.anything()] });
});

it.each([{ kind: "drain" }, { kind: "release", guest: "web1" }])(
  "accepts %j unless it is strict, and warns of what the CLI would refuse",
  async (command) => {
    const warning = expect.stringContaining("no other host would take web1");
    expect(await operate(isolated(), command)).toMatchObject({ status: 202, body: { warning } });
    expect(await operate(isolated(), { ...command, dry_run: true })).toMatchObject({ status: 200, body: { warning } });
    expect((await operate(isolated(), { ...command, strict: true })).status).toBe(409);
  },
);

it("does not warn of a request that the CLI would accept", async () => {
  expect((await operate(isolated(), { kind: "drain", allow_stranded: true })).body).not.toHaveProperty("warning");
});

it.each([
  [5, ["holds", "jobs"], true],
  [5, ["volume-objects"], false],
  [6, ["volume-objects"], true],
  [6, protocolFeatures, false],
  [6, ["level-10"], false],
  [6, [], false],
])("a command of level %i, with peers that have announced %j, is refused: %s", (level, features, isRefused) => {
  const snapshot = { ...fleet(), peers: fleet().peers.map((peer) => ({ ...peer, features })) };
  const check = () => requireLevel(level, "this command", snapshot);
  if (isRefused) expect(check).toThrow("h5 is too old for this command");
  else expect(check).not.toThrow();
});

it("refuses `restore --all` while a host of release 0.5.0 could continue its job", async () => {
  const rollout = { ...fleet(), peers: fleet().peers.map((peer) => ({ ...peer, features: ["volume-objects"] })) };
  const context = { fleet: { rollout: async () => rollout } } as never;
  await expect(restore.plan({ kind: "restore", guest: "web1", if_lost: true }, context)).rejects.toThrow(
    "too old for a restore that names no guest",
  );
});

it("accepts a pool that only some hosts can use with `anyway`, unless it is on DRBD", () => {
  const checks = [
    { host: "h1", problem: null },
    { host: "h2", problem: "not mounted" },
  ];
  const add = (type: string, anyway: boolean) => () => requireUsablePool({ type, source: "it" }, checks, anyway);
  expect(add("dir", true)).not.toThrow();
  expect(add("dir", false)).toThrow("h2 cannot use it");
  expect(add("drbd", true)).toThrow("h2 cannot use it");
});
