import { decodeRoleRefusal, encodeRoleRefusal } from "@berth/fleet/membership/role-refusal";
import { AgentError } from "@berth/runtime/agent-error";
import { describe, expect, it } from "vitest";
import { buildSnapshot } from "../../../../test/support/snapshot-builder.ts";
import { failureOf } from "../../src/api/api-failure.ts";
import { portResults } from "../../src/doctor/port-check.ts";
import { moveCalls } from "../../src/migration/calls.ts";
import { followManualMigration } from "../../src/migration/source/manual-migration.ts";
import type { AgentSnapshot } from "../../src/status/agent-snapshot.ts";
import { portLines } from "../../src/status/findings/port-findings.ts";
import { portCalls } from "../../src/status/health/port-monitor.ts";
import { statusItem } from "../../src/status/views/status-item.ts";

function findingCodes(change: Partial<AgentSnapshot>): string[] {
  const snapshot = buildSnapshot({ hosts: ["h1", "h2", "h3"], guests: { db: "h2" }, change });
  return statusItem(snapshot, []).findings.map(({ code }) => code);
}

describe("a code decides, whatever its text says", () => {
  const keyText = "the fleet key is on this disk only, and without it no host can join or be removed";
  it.each([
    ["another problem", "two machines have the key of h3", undefined, false],
    ["a new text", "reworded", "FLEET_KEY_ALONE", true],
    ["another code", keyText, "LATER", false],
  ])("for the only copy of the fleet key: %s", (_case, text, code, expected) => {
    const troubles = new Map([["h2", { host: [text], guests: [], ...(code && { hostCodes: [code] }) }]]);
    expect(findingCodes({ troubles }).includes("FLEET_KEY_ALONE")).toBe(expected);
  });

  it.each([
    ["a new text", { summary: "reworded", isSuspended: true }, true],
    ["another code", { summary: "no I/O suspended", isSuspended: false }, false],
  ])("for a suspended replica: %s", (_case, state, expected) => {
    const replicas = [{ guest: "db", resource: "r0", role: "primary" as const, isInSync: false, ...state }];
    expect(findingCodes({ replication: new Map([["h2", { replicas }]]) }).includes("REPLICA_SUSPENDED")).toBe(expected);
  });

  it.each([
    ["a new text", "reworded", "FIREWALL_SUSPECTED", true],
    ["another code", "the host firewall1 is down", "HOST_ABSENT", false],
  ])("for the advice to open a port: %s", (_case, text, code, expected) => {
    const sent = { isProbed: true, faults: [{ purpose: "peers", port: 7400, isFirewall: false, text, code }] };
    const received = portCalls.probePorts[1].parse(sent);
    const faults = received.faults.map((fault) => ({ ...fault, host: "h1", from: "h2", firewall: false }));
    for (const output of [portLines(faults), portResults({ checked_by: [], faults }, "h1")])
      expect(JSON.stringify(output).includes("ufw allow")).toBe(expected);
  });

  it.each([
    ["a new text", "reworded", "BACKING_IMAGE", "on h2: reworded"],
    ["another code", "its backing image is fine", "OTHER", "its disks are not shared"],
  ])("for the refusal of a manual migration: %s", async (_case, why, code, message) => {
    const response = moveCalls.examine[1].parse({ obstacle: { why, remedy: "", code }, copied: [], lacksDisk: true });
    const departure = {
      guest: "db",
      to: "h2",
      context: { domains: { byName: new Map() }, rpc: { call: async () => response } },
    };
    const mover = { describe: async () => ({ disks: [] }) };
    await expect(followManualMigration(departure as never, mover as never, "", () => {})).rejects.toThrow(message);
  });
});

it("passes an error's condition to API clients, beside its released code", () => {
  const { failure } = failureOf(new AgentError("OPERATION_INVALID", "reworded", { condition: "CALL_UNKNOWN" }));
  expect(failure).toEqual({ code: "OPERATION_INVALID", message: "reworded", condition: "CALL_UNKNOWN" });
});

it("keeps the join refusal from which a joining host reads the token's role", () => {
  const text = "the token admits a host as observer, not as voter";
  expect([encodeRoleRefusal("observer", "voter"), decodeRoleRefusal(text)]).toEqual([text, "observer"]);
  expect(decodeRoleRefusal("the token has expired")).toBeUndefined();
});
