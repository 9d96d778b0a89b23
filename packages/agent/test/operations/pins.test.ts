import type { GuestView } from "@berth/claims";
import { expect, it } from "vitest";
import { buildSnapshot, type FleetLayout, firstClaim } from "../../../../test/support/snapshot-builder.ts";
import { checkRequest } from "../../src/operations/check-request.ts";
import { explainProtection } from "../../src/status/views/explain-protection.ts";
import { knownGuests } from "../../src/status/views/fleet-guests.ts";
import { reachabilityByHost } from "../../src/status/views/reachability.ts";
import { statusItem } from "../../src/status/views/status-item.ts";

function withGuest(view: Partial<GuestView>, advert: FleetLayout["advert"] = {}) {
  const snapshot = buildSnapshot({ hosts: ["h1", "h2", "h3"], guests: { db: null }, advert });
  const guests = [{ guest: "db", phase: "idle" as const, owned: false, reason: "", ...view }];
  return { ...snapshot, claims: { ...snapshot.claims, inc: 2, guests, holds: { orders: [], isSettled: true } } };
}

const confirm = (host: string, snapshot: ReturnType<typeof withGuest>) =>
  checkRequest({ command: { kind: "confirm-dead", host, operator: "ann" }, strict: true }, snapshot);

it("accepts confirm-dead for a removed host only if it still has a pin", () => {
  expect(confirm("h9", withGuest({ claim: firstClaim("h9"), pinnedTo: "h9" })).guests).toEqual(["db"]);
  expect(() => confirm("h9", withGuest({}))).toThrow('has no host "h9"');
});

it("lets a new machine confirm that its predecessor is off, without fencing itself", () => {
  expect(confirm("h1", withGuest({ claim: firstClaim("h1"), isPinnedToPredecessor: true })).steps).toMatchObject([
    { upToInc: 1 },
  ]);
});

it("does not take a host that has outlived a fence with a pinned guest for one that has rebooted", () => {
  const h2 = (pins: number) =>
    withGuest({ claim: firstClaim("h2") }, { h2: { inc: 2, leased: false, matches: [`~pins-1=${pins}`] } });
  expect(confirm("h2", h2(0)).previous_boot).toBe(true);
  expect(() => confirm("h2", h2(1))).toThrow("h2 is reachable");
});

it("lists pinned guests in the status", () => {
  expect(statusItem(withGuest({ pinnedTo: "h2" }), []).guests.pinned).toEqual([{ name: "db", host: "h2" }]);
  expect(statusItem(withGuest({}), []).guests.pinned).toBeUndefined();
});

it.each<[Partial<GuestView>, string]>([
  [{ pinAwaits: "setting" }, "on_isolated=run_if_pinned would keep it running"],
  [{ pinAwaits: ["h3"] }, "its pin waits for h3"],
  [{ pinOpponents: ["h2"] }, "no pin until every other host reports that it lacks that disk: h2 has not reported"],
  [{ pinnedTo: "h9" }, "`berth confirm-dead h9` ends the pin"],
])("explains %j", (view, text) => {
  const snapshot = withGuest(view);
  const reachability = reachabilityByHost(snapshot);
  const steps = [...reachability.values()].flatMap((on) =>
    explainProtection({ snapshot, guest: "db", known: knownGuests(snapshot).get("db"), reachability, on }),
  );
  expect(steps.find(({ check }) => check === "pin")?.text).toContain(text);
});
