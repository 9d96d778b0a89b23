import { expect, it } from "vitest";
import { buildSnapshot } from "../../../../test/support/snapshot-builder.ts";
import { checkRequest } from "../../src/operations/check-request.ts";
import type { Command } from "../../src/operations/command-table.ts";
import type { AgentSnapshot } from "../../src/status/agent-snapshot.ts";
import { statusItem } from "../../src/status/views/status-item.ts";

const operator = "ann";

/** A snapshot of h1, which lost its connection to h3 three seconds ago. `extended` keeps its lease over UDP. */
function snapshot(extended?: string): AgentSnapshot {
  const built = buildSnapshot({ hosts: ["h1", "h2", "h3"], guests: { web1: "h1", web3: "h3" }, silent: { h3: 3 } });
  if (extended === undefined) return built;
  const extendedLeases = [{ host: extended, by: extended === "h1" ? [] : ["h2"] }];
  return { ...built, claims: { ...built.claims, extendedLeases } };
}

const finding = (from: AgentSnapshot, wanted: string) =>
  statusItem(from, []).findings?.find(({ code }) => code === wanted);

it("announces no failover for a host that keeps its lease, and names the remedy", () => {
  expect(finding(snapshot(), "GUEST_UNSEEN")?.headline).toBe("web3 is failing over to other hosts");
  expect(finding(snapshot("h3"), "GUEST_UNSEEN")).toMatchObject({
    headline: "web3 stays on a host that keeps its lease, but has no peer connection",
    what_to_do: expect.stringContaining("Allow TCP"),
  });
  expect(finding(snapshot("h3"), "HOST_SILENT")).toMatchObject({
    headline: "h3 keeps its lease, but has no peer connection",
    what_to_do: expect.stringContaining("Allow TCP"),
    on: "h3",
  });
  expect(statusItem(snapshot("h3"), []).hosts[2]).toMatchObject({
    state: "unknown",
    leased: true,
    lease_extended: true,
  });
});

it("reports the missing agent of a host whose standby keeps its lease, and no broken connection", () => {
  const built = snapshot();
  const extendedLeases = [{ host: "h3", by: ["h1"], isStandby: true as const }];
  const onStandby = { ...built, claims: { ...built.claims, extendedLeases } };
  expect(finding(onStandby, "AGENT_DOWN")).toMatchObject({
    headline: "h3 has no agent",
    level: "now",
    needs_look: true,
  });
  expect([finding(onStandby, "HOST_SILENT"), finding(onStandby, "GUEST_UNSEEN")]).toEqual([undefined, undefined]);
});

function underStandby(reported = {}): AgentSnapshot {
  const built = snapshot();
  const extendedLeases = [{ host: "h3", by: ["h1"], isStandby: true as const, ...reported }];
  return { ...built, claims: { ...built.claims, extendedLeases, standbysWithGuests: ["h3"] } };
}

it("names a guest that has stopped under a standby, what keeps it from failing over, and the remedy", () => {
  expect(finding(underStandby({ stoppedGuests: ["web3"], unplacedGuests: ["db"] }), "AGENT_DOWN")).toMatchObject({
    headline: "h3 has no agent, and web3 has stopped",
    guests: ["web3"],
    lines: [expect.stringContaining("no other host can take db")],
    what_to_do: expect.stringContaining("Repair the agent on h3"),
  });
});

it.each<Extract<Command, { kind: "change-profile" | "change-voters" }>>([
  { kind: "change-profile", profile: "fast" },
  { kind: "change-voters", voters: [{ voter: "v1", host: "h1" }] },
])("refuses $kind while a standby keeps guests, unless it is forced", (command) => {
  const from = { ...underStandby(), watchdogs: new Map() };
  const peers = from.peers.map((peer) => ({ ...peer, features: ["profiles"] }));
  expect(() => checkRequest({ command }, from)).toThrow("would restart the guests of h3");
  expect(checkRequest({ command: { ...command, force: true } }, { ...from, peers }).steps).toMatchObject([
    { force: true },
  ]);
});

it("blames this host's connections, and announces no failover, while only extensions keep its own lease", () => {
  expect(finding(snapshot("h1"), "HOST_SILENT")?.headline).toBe("h1 keeps its lease, but has no peer connection");
  expect(finding(snapshot("h1"), "GUEST_UNSEEN")?.headline).toBe("1 guest of unreachable hosts may be down");
});

it.each<Command>([
  { kind: "confirm-dead", host: "h3", operator },
  { kind: "takeover", guest: "web3", from: "h3", operator },
  { kind: "reset-quorum", deadHosts: ["h3"], operator, reason: "fire" },
  { kind: "reset-quorum", deadHosts: [], operator, reason: "fire" },
])("refuses to fence a host that keeps its lease, or from such a host: %j", (command) => {
  expect(() => checkRequest({ command }, snapshot("h3"))).toThrow("h3 keeps its lease over UDP at h2");
  expect(() => checkRequest({ command }, snapshot("h1"))).toThrow("it cannot tell whether h3 is dead");
});
