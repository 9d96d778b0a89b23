import { expect, test } from "vitest";
import { buildSnapshot } from "../../../../test/support/snapshot-builder.ts";
import type { AgentSnapshot } from "../../src/status/agent-snapshot.ts";
import { statusItem } from "../../src/status/views/status-item.ts";

const hosts = ["h1", "h2", "h3"];
const readiness = new Map(hosts.map((host) => [host, { obstacles: [] }]));

/** Returns the status of h1, which runs db. */
function status(drained: readonly string[], change: Partial<AgentSnapshot> = {}) {
  const advert = Object.fromEntries(drained.map((host) => [host, { draining: true }]));
  const item = statusItem({ ...buildSnapshot({ hosts, guests: { db: "h1" }, advert }), readiness, ...change }, []);
  const findings = item.findings.map(({ code, level, needs_look }) => `${code} ${level}${needs_look ? "!" : ""}`);
  return { survival: item.survival, findings: findings.filter((text) => /DRAIN|FAILOVER|GUEST/.test(text)) };
}

test("every host notes a drain at once, and it needs attention once it has long left a guest without failover", () => {
  const long = { drains: new Map([["h2", { version: 1, isLong: true } as const]]) };
  expect(status(["h2"], long)).toEqual({
    survival: { yes: 1, no: 0, unknown: 0, examples: [] },
    findings: ["DRAINING note"],
  });
  expect(status(["h2", "h3"])).toEqual({
    survival: { yes: 0, no: 1, unknown: 0, examples: [{ name: "db", reason: "on h2, h3: it is drained" }] },
    findings: ["DRAINING note"],
  });
  expect(status(["h2", "h3"], long).findings).toEqual(["NO_FAILOVER today!", "DRAINING note"]);
});

test.each([
  [true, "GUEST_UNRESPONSIVE now!"],
  [false, "GUEST_AGENT_SILENT note"],
])("a silent guest agent needs attention only if its guest is idle too: %s", (isHung, finding) => {
  const silentGuests = new Map([["h1", { version: 1, guests: [{ guest: "db", isHung }] } as const]]);
  expect(status([], { silentGuests }).findings).toEqual([finding]);
});
