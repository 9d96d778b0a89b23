import { expect, test } from "vitest";
import { balance, brokenRules, type PlacementGuest, type PlacementHost, planLoss } from "../../src/index.ts";

const host = (name: string, more = {}): PlacementHost => ({
  host: name,
  weight: 1,
  capacityKib: 100,
  freeKib: 90,
  matches: new Set(["any"]),
  prefers: new Set([name]),
  closed: undefined,
  isHeld: false,
  ...more,
});
const guest = (name: string, on: string, wishes = {}): PlacementGuest => ({
  guest: name,
  host: on,
  placementKey: "any",
  memoryKib: 1,
  wishes,
});
const others = ["h1", "h2"].flatMap((on) => Array.from({ length: 8 }, (_, n) => guest(`${on}-${n}`, on)));
const pair = [guest("a", "h1", { apart: ["dns"] }), guest("b", "h1", { apart: ["dns"], prefer: ["h1"] })];

test("balance parts two guests of an even fleet, and moves the one that does not prefer its host", () => {
  const snapshot = { hosts: [host("h1"), host("h2")], guests: [...others, ...pair] };
  expect(brokenRules(snapshot)).toEqual(["a", "b"].map((name) => ({ guest: name, host: "h1", rule: "apart=dns" })));
  expect(balance(snapshot)).toMatchObject([{ guest: "a", to: "h2" }]);
});

test("of a scattered group, the guests outside its largest part break `with`", () => {
  const hosts = ["h1", "h2", "h3"].map((name) => host(name));
  const shop = (...places: string[]) => places.map((on, index) => guest(`g${index}`, on, { with: ["shop"] }));
  expect(brokenRules({ hosts, guests: shop("h2", "h1", "h2") })).toEqual([
    { guest: "g1", host: "h1", rule: "with=shop" },
  ]);
  expect(brokenRules({ hosts, guests: shop("h3", "h3") })).toEqual([]);
});

test("a preference is not repaired at the cost of `apart`", () => {
  const guests = [guest("a", "h1", { apart: ["dns"] }), guest("b", "h2", { apart: ["dns"], prefer: ["h1"] })];
  const snapshot = { hosts: [host("h1"), host("h2")], guests };
  expect([brokenRules(snapshot).map(({ rule }) => rule), balance(snapshot)]).toEqual([["prefer=h1"], []]);
});

test.each([{ freeKib: 0 }, { closed: "is cordoned" }, { isHeld: true }])("no guest moves to a host with %o", (more) => {
  expect(balance({ hosts: [host("h1"), host("h2", more)], guests: pair })).toEqual([]);
});

const failedOn = (each: PlacementGuest, weights: Record<string, number>) => ({
  ...each,
  drawbacks: Object.entries(weights).map(([on, weight]) => ({ guest: each.guest, host: on, weight, why: "it failed" })),
});

test.each([
  [{}, "h2"],
  [{ h2: 1 }, "h3"],
  [{ h2: 1, h3: 2 }, "h2"],
])("after the failures %o, a guest that prefers h2 goes to %s", (weights, expected) => {
  const guests = [failedOn(guest("a", "h1", { prefer: ["h2"] }), weights)];
  expect(planLoss({ hosts: ["h1", "h2", "h3"].map((name) => host(name)), guests }, ["h1"]).get("a")?.host).toBe(
    expected,
  );
});

test("a drawback keeps balance from a host, but no failover", () => {
  const snapshot = { hosts: [host("h1"), host("h2")], guests: pair.map((each) => failedOn(each, { h2: 9 })) };
  expect([balance(snapshot), planLoss(snapshot, ["h1"]).get("a")?.host]).toEqual([[], "h2"]);
});
