/** Tests of hold refusals and warnings, in states that real agents take long to reach. */
import { type HoldOrder, holdsMax } from "@berth/claims";
import { expect, it } from "vitest";
import { buildSnapshot, type FleetLayout } from "../../../../test/support/snapshot-builder.ts";
import { checkRequest } from "../../src/operations/check-request.ts";
import type { AgentSnapshot } from "../../src/status/agent-snapshot.ts";
import type { HoldRequest } from "../../src/status/items/hold-items.ts";
import { statusItem } from "../../src/status/views/status-item.ts";

function heldFleet(orders: readonly HoldOrder[], more: Partial<FleetLayout> = {}) {
  const base = buildSnapshot({ hosts: ["h1", "h2", "h3"], guests: { web1: "h1", web3: "h3" }, ...more });
  const peers = base.peers.map((peer) => ({ ...peer, features: ["holds"] }));
  return { ...base, peers, claims: { ...base.claims, holds: { orders, isSettled: true } } };
}

const checkHold = (snapshot: AgentSnapshot, request: HoldRequest) =>
  checkRequest({ command: { ...request, kind: "hold" } }, snapshot);

const findings = (minutes: number, more?: Partial<FleetLayout>) =>
  statusItem(heldFleet([{ subject: "host/h3", serial: 1, remainingMs: minutes * 60_000 }], more), []).findings;

it("reports a hold as a finding that needs no attention", () => {
  expect(findings(5)).toMatchObject([{ code: "HELD", needs_look: false }]);
});

it("announces no failover from an unreachable held host, and warns in the hold's last ten minutes", () => {
  const codes = (minutes: number) => findings(minutes, { silent: { h3: 3 } }).map(({ code }) => code);
  expect(codes(11)).toEqual(["HELD_HOST_AWAY", "NO_SPARE_VOTER", "HOST_SILENT", "HELD"]);
  expect(codes(9)).toContain("HOLD_ENDS_UNHEARD");
});

it("refuses a hold beyond the number that fits into one message", () => {
  const orders = Array.from(
    { length: holdsMax },
    (_, serial): HoldOrder => ({ subject: `guest/web${serial}`, serial, remainingMs: 1_000 }),
  );
  const snapshot = heldFleet(orders);
  expect(() => checkHold(snapshot, { subject: "fleet", seconds: 60, operator: "ops" })).toThrow("which is the limit");
  expect(checkHold(snapshot, { subject: "guest/web1", seconds: 60, operator: "ops" }).hosts).toHaveLength(3);
});

it("refuses to hold a guest if its owner is left out", () => {
  const snapshot = heldFleet([], { silent: { h3: 3 } });
  expect(() => checkHold(snapshot, { subject: "guest/web3", seconds: 60, without: ["h3"], operator: "ops" })).toThrow(
    "h3 must take part",
  );
});
