import { type KnownStop, stopOutcome } from "@berth/fleet/membership/stops";
import { expect, it } from "vitest";
import { buildSnapshot } from "../../../../test/support/snapshot-builder.ts";
import { checkRequest } from "../../src/operations/check-request.ts";
import type { Command } from "../../src/operations/command-table.ts";
import type { AgentSnapshot } from "../../src/status/agent-snapshot.ts";

const operator = "ann";
const fleet = (silent = {}) => buildSnapshot({ hosts: ["h1", "h2", "h3"], guests: { web1: "h1", web3: "h3" }, silent });
const stop = (guest: string): Command => ({ kind: "stop", guest, operator });
const reboot: Command = { kind: "reboot", guest: "web1" };

function withClaims(claims: Partial<AgentSnapshot["claims"]>, snapshot = fleet()): AgentSnapshot {
  return { ...snapshot, claims: { ...snapshot.claims, ...claims } };
}

function withView(view: Partial<AgentSnapshot["claims"]["guests"][number]>): AgentSnapshot {
  return withClaims({ guests: fleet().claims.guests.map((one) => ({ ...one, ...view })) });
}

function withOlder(host: string): AgentSnapshot {
  const snapshot = fleet();
  const peers = snapshot.peers.map((peer) => (peer.member.hostId === host ? { ...peer, features: ["holds"] } : peer));
  return { ...snapshot, peers };
}

const held = () =>
  withClaims({ holds: { orders: [{ subject: "guest/web1", serial: 1, remainingMs: 60_000 }], isSettled: true } });
const isolated = () => withClaims({ leaseRemainingMs: 0, votersHeard: 1 }, fleet({ h2: 60, h3: 60 }));

it.each<[string, Command, () => AgentSnapshot, string]>([
  ["the release on h2 is too old for a stop", stop("web1"), () => withOlder("h2"), "REFUSED"],
  ["h1 has no quorum", stop("web1"), isolated, "REFUSED"],
  ["is in gossip mode", stop("web1"), () => withView({ isInGossipMode: true }), "REFUSED"],
  ["guest web1 is held", stop("web1"), held, "REFUSED"],
  ["web3 cannot be shut down on its owner", stop("web3"), () => fleet({ h3: 60 }), "AGENT_UNREACHABLE"],
  ["guest web1 is held", reboot, held, "REFUSED"],
  ["web1 is migrating", reboot, () => withView({ phase: "moving" }), "REFUSED"],
  ["cannot be rebooted now", reboot, () => withView({ phase: "stopping" }), "REFUSED"],
])("refuses because %s: %j", (why, command, snapshot, code) => {
  expect(() => checkRequest({ command, strict: true }, snapshot())).toThrow(
    expect.objectContaining({ code, message: expect.stringContaining(why) }),
  );
});

it.each(["web3", "removed"])("lifts the stop of %s without its owner or a promise", (guest) => {
  const snapshot = withClaims({ stops: [{ guest, serial: 1, by: "bob", isConfirmed: true }] }, fleet({ h3: 60 }));
  const { steps } = checkRequest({ command: { kind: "start", guest, operator } }, snapshot);
  expect(steps).toMatchObject([{ kind: "stop", guest, forMs: 0 }]);
});

it("clears the register of a guest that is not known to be stopped, unless that would refuse the command", () => {
  const check = (snapshot: AgentSnapshot) =>
    checkRequest({ command: { kind: "start", guest: "web1", operator } }, snapshot);
  expect(check(fleet())).toMatchObject({ unchanged: true, steps: [{ kind: "stop", guest: "web1", forMs: 0 }] });
  expect(check(held())).toMatchObject({ unchanged: true, steps: [] });
});

it.each<[string, Partial<KnownStop> | undefined]>([
  ["pending", undefined],
  ["pending", { isConfirmed: false }],
  ["pending", { serial: 4, by: "bob" }],
  ["confirmed", {}],
  ["confirmed", { serial: 6 }],
  ["confirmed", { remainingMs: 0 }],
  ["replaced", { serial: 6, remainingMs: 0 }],
  ["replaced", { by: "bob" }],
])("a stop is %s if the guest's order differs by %j", (outcome, change) => {
  const issued = { guest: "web1", serial: 5, by: operator, isConfirmed: false };
  expect(stopOutcome({ stops: change ? [{ ...issued, isConfirmed: true, ...change }] : [] }, issued)).toBe(outcome);
});
