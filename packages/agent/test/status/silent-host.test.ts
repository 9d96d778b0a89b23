/** What status, `plan --without` and `explain` say about the guests of a host that has just fallen silent. */
import type { GuestView, PlacementSnapshot, RunReason } from "@berth/claims";
import { expect, it } from "vitest";
import {
  buildSnapshot,
  type FleetLayout,
  firstClaim,
  guestAdvertEntry,
} from "../../../../test/support/snapshot-builder.ts";
import { checkRequest } from "../../src/operations/check-request.ts";
import type { AgentSnapshot } from "../../src/status/agent-snapshot.ts";
import { explainGuest } from "../../src/status/views/explain-guest.ts";
import { fleetPlan } from "../../src/status/views/fleet-plan.ts";
import { statusItem } from "../../src/status/views/status-item.ts";

const hosts = ["h1", "h2", "h3", "h4"];
const onlyH4 = Object.fromEntries(["h1", "h2", "h3"].map((host) => [host, { matches: [] }]));

/** A snapshot of h1, which lost h4 two seconds ago. `reasons` says why each guest may still run there. */
function afterLoss(reasons: Readonly<Record<string, RunReason | "gone">>, layout: Partial<FleetLayout> = {}) {
  const guests = Object.fromEntries(Object.keys(reasons).map((name) => [name, "h4"]));
  const built = buildSnapshot({ hosts, guests, silent: { h4: 2 }, ...layout });
  const views = Object.entries(reasons).map(
    ([guest, reason]): GuestView => ({
      guest,
      phase: "idle",
      owned: false,
      reason: "",
      claim: firstClaim("h4"),
      ...(reason !== "gone" && { mayRunOn: { host: "h4", reason } }),
      ...(reason === "pin" && { pinnedTo: "h4" }),
    }),
  );
  return { ...built, claims: { ...built.claims, guests: views } };
}

/** Each guest of h4 needs 1 GiB, and only h1 has any memory. */
function placement(guests: readonly string[], freeGib: number): PlacementSnapshot {
  const [matches, prefers] = [new Set(["any"]), new Set<string>()];
  return {
    hosts: hosts.map((host) => {
      const freeKib = host === "h1" ? freeGib * 2 ** 20 : 0;
      return { host, weight: 1, capacityKib: freeKib, freeKib, matches, prefers, closed: undefined, isHeld: false };
    }),
    guests: guests.map((guest) => ({ guest, placementKey: "any", memoryKib: 2 ** 20, wishes: {}, host: "h4" })),
  };
}

const finding = (snapshot: AgentSnapshot, code = "GUEST_UNSEEN") =>
  statusItem(snapshot, []).findings.find((each) => each.code === code);

it("asks for no action while a guest fails over", () => {
  const snapshot = { ...afterLoss({ db: "grant" }), books: () => placement(["db"], 1) };
  expect(finding(snapshot)).toMatchObject({ level: "itself", what_to_do: expect.stringMatching(/^No action/) });
});

it.each<[string, AgentSnapshot]>([
  ["it is pinned", afterLoss({ db: "pin" })],
  ["another guest of the host is pinned", afterLoss({ db: "pin", web: "grant" })],
  ["policy allows no other host", afterLoss({ db: "grant" }, { advert: onlyH4 })],
  ["no other host has the memory", { ...afterLoss({ db: "grant" }), books: () => placement(["db"], 0) }],
  ["its start waits for an operator", { ...afterLoss({ db: "grant" }), needsConfirmation: () => true }],
  ["its host is restarting with a long lease", afterLoss({ db: "hold" })],
  ["the voters still renew its host's lease", afterLoss({ db: "grant" }, { silent: { h4: 12 } })],
  ["only another host was lost recently", afterLoss({ db: "unfenced" }, { silent: { h3: 2, h4: 600 } })],
])("promises no failover of a guest if %s", (_, snapshot) => {
  expect(finding(snapshot)).toMatchObject({ level: "now", what_to_do: expect.not.stringContaining("No action") });
});

it.each<[string, AgentSnapshot]>([
  ["a pin", afterLoss({ db: "pin" })],
  ["disk_fence", { ...afterLoss({ db: "grant" }), needsConfirmation: () => true }],
])("names confirm-dead if only %s keeps the guest from another host", (_, snapshot) => {
  expect(finding(snapshot)?.what_to_do).toContain("`berth confirm-dead h4`");
});

it.each<[string, Partial<FleetLayout>]>([
  ["no other host may run the guest", { advert: onlyH4 }],
  ["other hosts still reach its host", { silent: { h4: 60 }, heardBy: { h4: ["h2"] } }],
  ["there is no quorum", { silent: { h2: 2, h3: 2, h4: 2 } }],
])("does not suggest confirm-dead for a pinned guest if %s", (_, layout) => {
  const found = finding(afterLoss({ db: "pin" }, layout));
  expect(found?.headline).toBe("db is pinned to h4, and does not fail over");
  expect(found?.what_to_do).not.toContain("confirm-dead");
});

it("does not say that a pinned guest waits for the end of its host's hold", () => {
  const lost = afterLoss({ db: "pin", web: "hold" });
  const holds = { orders: [{ subject: "host/h4" as const, serial: 1, remainingMs: 3_600_000 }], isSettled: true };
  const snapshot = { ...lost, claims: { ...lost.claims, holds } };
  expect(finding(snapshot, "HELD_HOST_AWAY")?.guests).toEqual(["web"]);
  expect(finding(snapshot)?.guests).toEqual(["db"]);
});

it("asks for no action for a guest that starts on its new host, unless that start is blocked", () => {
  const gossip = [guestAdvertEntry("h2", "db", { state: "off", epoch: 2 })];
  const starting = buildSnapshot({ hosts, guests: { db: "h4" }, silent: { h4: 8 }, gossip });
  const troubles = new Map([["h2", { host: [], guests: [{ guest: "db", why: "h4 may have writes in flight" }] }]]);
  expect(finding(starting, "GUEST_NOWHERE")?.level).toBe("itself");
  expect(finding({ ...starting, troubles }, "GUEST_NOWHERE")?.level).toBe("now");
});

it("plans no host for a pinned guest, and leaves its memory to the others", () => {
  const { guests } = fleetPlan(afterLoss({ db: "pin", web: "grant" }), placement(["db", "web"], 1), ["h4"]);
  expect(guests).toMatchObject([
    { guest: "db", next: null, why: expect.stringContaining("pinned to h4") },
    { guest: "web", next: "h1" },
  ]);
});

it("names the command that lets a pinned guest go to the planned host", () => {
  const [planned] = fleetPlan(afterLoss({ db: "pin" }), placement(["db"], 1), ["h4"]).guests;
  expect(planned).toMatchObject({ next: null, why: expect.stringMatching(/berth confirm-dead h4.* on h1$/) });
});

it.each<[RunReason | "gone", string, string]>([
  ["grant", "no", "must be fenced first"],
  ["pin", "no", "no fence stops a pinned guest"],
  ["extension", "no", "keeps its lease"],
  ["gone", "yes", "no longer runs it"],
])("explains whether the silent host may run the guest: %s", (reason, verdict, text) => {
  const step = explainGuest(afterLoss({ db: reason }), "db")?.steps.find(({ check }) => check === "fence");
  expect(step).toMatchObject({ verdict, text: expect.stringContaining(text) });
});

it("accepts no other data for a guest that runs on a silent host with a lease", () => {
  const accept = (reason: RunReason) =>
    checkRequest({ command: { kind: "accept-data", guest: "db", overlay: false } }, afterLoss({ db: reason }));
  expect(() => accept("extension")).toThrow("db is running on h4");
  expect(accept("unfenced").acceptsData).toBeDefined();
});
