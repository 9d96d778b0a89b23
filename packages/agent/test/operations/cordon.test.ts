import { expect, it } from "vitest";
import { guestPromise } from "../../../../test/support/guest-promise.ts";
import { buildSnapshot, type FleetLayout } from "../../../../test/support/snapshot-builder.ts";
import { checkRequest } from "../../src/operations/check-request.ts";
import type { Command } from "../../src/operations/command-table.ts";
import { failoverOf } from "../../src/status/views/failover.ts";
import { isBlocked } from "../../src/status/views/failover-text.ts";
import { knownGuests } from "../../src/status/views/fleet-guests.ts";
import { hostItems } from "../../src/status/views/fleet-hosts.ts";
import { statusItem } from "../../src/status/views/status-item.ts";

const cordoned = { draining: true, matches: ["~cordoned", "any"] };
const fleet = (advert: FleetLayout["advert"] = {}, silent = {}) =>
  buildSnapshot({ hosts: ["h1", "h2", "h3"], guests: { web1: "h1", web3: "h3" }, advert, silent });

it("distinguishes a cordon from a drain, and shows both together", () => {
  const both = { draining: true, matches: ["~cordoned", "~draining", "any"] };
  const states = hostItems(fleet({ h2: cordoned, h3: both })).map(({ draining, cordoned }) => [draining, cordoned]);
  expect(states).toEqual([
    [false, undefined],
    [false, true],
    [true, true],
  ]);
});

it("refuses to cordon a guest's only failover host unless allow_stranded is set", () => {
  const check = (command: Command, snapshot = fleet({ h2: cordoned })) =>
    checkRequest({ command, host: "h3", strict: true }, snapshot);
  expect(check({ kind: "cordon" }, fleet()).guests).toEqual([]);
  expect(() => check({ kind: "cordon" })).toThrow("h3 is the only failover host of web1");
  expect(check({ kind: "cordon", allow_stranded: true }).guests).toEqual(["web1"]);
});

it("does not count a host with too little memory as a failover host", () => {
  const check = (memoryFreeKib: number) => {
    const snapshot = fleet({ h2: { memoryFreeKib } });
    const promises = [guestPromise("web1", { resources: { memoryKib: 2 ** 20 } })];
    const request = { command: { kind: "cordon" }, host: "h3", strict: true } as const;
    return checkRequest(request, { ...snapshot, policy: { ...snapshot.policy, promises } });
  };
  expect(check(2 ** 20).guests).toEqual([]);
  expect(() => check(2 ** 19)).toThrow("h3 is the only failover host of web1");
});

it("reports a cordon as a note in the status", () => {
  expect(statusItem(fleet({ h2: cordoned }), []).findings).toMatchObject([
    { code: "CORDONED", level: "note", headline: "h2 is cordoned" },
  ]);
});

it("counts a guest as having no failover when the other hosts are cordoned", () => {
  const snapshot = fleet({ h2: cordoned, h3: cordoned });
  const failovers = [...knownGuests(snapshot).values()].map((known) => [
    known.guest,
    isBlocked(failoverOf(known, snapshot)),
  ]);
  expect(Object.fromEntries(failovers)).toEqual({ web1: true, web3: false });
});

it.each<Command>([
  { kind: "plan-move", guest: "web1", to: "h2" },
  { kind: "release", guest: "web1", to: "h2" },
  { kind: "drain" },
])("refuses to send a guest to a cordoned host: %j", (command) => {
  const snapshot = fleet({ h2: cordoned, h3: cordoned });
  expect(() => checkRequest({ command, strict: true, dry_run: true }, snapshot)).toThrow(/h2.* is cordoned/);
});

it.each<Command>([
  { kind: "plan-move", guest: "web3" },
  { kind: "cancel-move", guest: "web3", operator: "ann" },
])("reports that the guest's owner is unreachable: %j", (command) => {
  expect(() => checkRequest({ command, strict: true, dry_run: true }, fleet({}, { h3: 60 }))).toThrow(
    expect.objectContaining({ code: "AGENT_UNREACHABLE", message: "h3 cannot be reached from h1: last seen 60 s ago" }),
  );
});
