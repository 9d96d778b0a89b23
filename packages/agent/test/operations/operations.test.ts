import { expect, it } from "vitest";
import { buildSnapshot } from "../../../../test/support/snapshot-builder.ts";
import { checkRequest, type OperationRequest } from "../../src/operations/check-request.ts";
import { type Command, commandTable } from "../../src/operations/command-table.ts";
import type { AgentSnapshot } from "../../src/status/agent-snapshot.ts";

const operator = "ann";
const fleet = (silent = {}) => buildSnapshot({ hosts: ["h1", "h2", "h3"], guests: { web1: "h1", web3: "h3" }, silent });
const fromH2 = { remoteOrders: true };

/** Returns a snapshot in which h1 reaches neither h2 nor h3 and has lost its lease. */
function isolated(h3: Partial<AgentSnapshot["peers"][number]> = {}): AgentSnapshot {
  const snapshot = fleet({ h2: 60, h3: 60 });
  const peers = snapshot.peers.map((peer) => (peer.member.hostId === "h3" ? { ...peer, ...h3 } : peer));
  return { ...snapshot, peers, claims: { ...snapshot.claims, leaseRemainingMs: 0, votersHeard: 1 } };
}

const confirm = (host: string): Command => ({ kind: "confirm-dead", host, operator });
const reset = (...deadHosts: string[]): Command => ({
  kind: "reset-quorum",
  voters: [{ voter: "disk-h1", host: "h1" }],
  deadHosts,
  operator,
  reason: "fire",
});

it("lists each command under its own kind", () => {
  for (const [kind, { schema }] of Object.entries(commandTable)) expect(schema.shape.kind.value).toBe(kind);
});

it.each<Command>([
  confirm("h3"),
  { kind: "takeover", guest: "web3", from: "h3", operator },
  reset("h2", "h3"),
  reset("h2"),
])("refuses to fence a host that another host reaches, or that runs an incompatible release: %j", (command) => {
  expect(() => checkRequest({ command }, isolated({ heardBy: ["h2"] }))).toThrow("h3 is reachable from h2");
  expect(() => checkRequest({ command }, isolated({ state: "incompatible" }))).toThrow("h3 is reachable");
});

it("fences the previous boot of a host that is back from a hold, but not once it has a lease or a claim", () => {
  const withH1 = (claims: Partial<AgentSnapshot["claims"]>) => () => {
    const snapshot = fleet();
    const holds = { orders: [], isSettled: true };
    return checkRequest({ command: confirm("h1") }, { ...snapshot, claims: { ...snapshot.claims, holds, ...claims } });
  };
  expect(withH1({ inc: 99, leaseRemainingMs: 0 })()).toMatchObject({ previous_boot: true, steps: [{ upToInc: 98 }] });
  expect(withH1({ inc: 99 })).toThrow("h1 is this host");
  expect(withH1({ leaseRemainingMs: 0 })).toThrow("h1 is this host");
});

it.each<[Command, string]>([
  [confirm("h3"), "fencing needs 2"],
  [confirm("removed"), "has no host"],
  [reset("h2"), "h3: unreachable and not named"],
  [{ kind: "drain" }, "no other host would take web1"],
  [{ kind: "release", guest: "web1" }, "no other host would take web1"],
  [{ kind: "release", guest: "web1", to: "h2" }, "h2 would not take web1"],
  [{ kind: "retry", guest: "web9" }, "knows of no guest"],
  [{ kind: "switching-off" }, "nothing is held"],
])("accepts %j by default, as earlier releases do, and refuses it when strict", (command, why) => {
  expect(checkRequest({ command }, isolated()).steps).toMatchObject([command]);
  expect(() => checkRequest({ command, strict: true }, isolated())).toThrow(why);
});

it.each<[Command, string]>([
  [confirm("h3"), "cannot be sent to another host"],
  [{ kind: "release", guest: "web3" }, "h1 does not own web3"],
  [{ kind: "release", guest: "web1", to: "h1" }, "h1 already has web1"],
  [{ kind: "move", moves: [{ guest: "web3", boots: false }], operator }, "h1 does not own web3"],
])("refuses %j from another host", (command, why) => {
  expect(() => checkRequest({ command }, fleet({ h3: 60 }), fromH2)).toThrow(why);
});

it("authorizes a request before validating it", () => {
  const snapshot = fleet();
  const invalid: OperationRequest = { command: { kind: "release", guest: "web9" } };
  expect(() => checkRequest(invalid, snapshot, { remoteOrders: false })).toThrow("remote_orders: false");
  const members = snapshot.members.members.map((member) => ({ ...member, role: "observer" as const }));
  const observer = { ...snapshot, members: { ...snapshot.members, members } };
  expect(() => checkRequest({ command: { kind: "drain" }, host: "h9", strict: true }, observer)).toThrow(
    "is an observer",
  );
});

it("refuses a check-only command without dry_run", () => {
  expect(() => checkRequest({ command: { kind: "plan-balance" } }, fleet())).toThrow("only a check");
});
