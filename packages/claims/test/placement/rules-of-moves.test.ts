import { expect, test } from "vitest";
import { type Destination, type PlacementGuest, rulesBrokenByMoves } from "../../src/index.ts";

const room = { weight: 1, capacityKib: 1, freeKib: 1, closed: undefined, isHeld: false, matches: new Set(["any"]) };
const hosts = ["h1", "h2", "h3"].map((host) => ({ host, ...room, prefers: new Set(host === "h1" ? ["ssd"] : []) }));

/** @param places each guest's host @param moves `a>h2`; only the first one's rules are listed */
function reasons(wishes: PlacementGuest["wishes"], places: Record<string, string | null>, ...moves: string[]) {
  const guests = Object.entries(places).map(([guest, host]) => ({
    guest,
    host,
    wishes,
    placementKey: "any",
    memoryKib: 0,
  }));
  const all = moves.map((move): Destination => ({ guest: move.slice(0, 1), to: move.slice(2) }));
  return rulesBrokenByMoves({ hosts, guests }, all.slice(0, 1), all.slice(1)).map(({ reason }) => reason);
}

const [apart, together] = [{ apart: ["dns"] }, { with: ["app"] }];

test("names the guests from which a guest should be apart", () => {
  expect(reasons(apart, { a: "h1", c: "h2", b: "h2", d: "h3" }, "a>h2")).toEqual([
    "a on h2 breaks apart=dns, because it shares that host with b, c",
  ]);
});

test("names the guests with which a guest should stay", () => {
  expect(reasons(together, { a: "h1", b: "h1", c: "h2" }, "a>h2")).toEqual([
    "a on h2 breaks with=app, because it is separated from b",
  ]);
});

test("names each preferred class that the destination lacks", () => {
  expect(reasons({ prefer: ["ssd", "gpu"] }, { a: "h2" }, "a>h1")).toEqual([
    "a on h1 breaks prefer=gpu, because that host is not in the class",
  ]);
});

test("names every rule of a guest", () => {
  const wishes = { apart: ["dns", "rack"], with: ["app"], prefer: ["ssd"] };
  expect(reasons(wishes, { a: "h1", b: "h1", c: "h2" }, "a>h2")).toHaveLength(4);
});

test("judges simultaneous moves by their result", () => {
  expect(reasons(apart, { a: "h1", b: "h3" }, "a>h2", "b>h2")).toHaveLength(1);
  expect(reasons(together, { a: "h1", b: "h1" }, "a>h2", "b>h3")).toHaveLength(1);
});

test.each([
  ["goes to a host without its group", apart, { a: "h1", b: "h3" }, ["a>h2"]],
  ["swaps hosts with a member of its group", apart, { a: "h1", b: "h2" }, ["a>h2", "b>h1"]],
  ["is already counted on its destination", apart, { a: "h2" }, ["a>h2"]],
  ["moves with its whole group", together, { a: "h1", b: "h1" }, ["a>h2", "b>h2"]],
  ["joins a part of its scattered group", together, { a: "h1", b: "h2", c: "h3" }, ["a>h2"]],
  ["has a group that runs nowhere", together, { a: "h1", b: null }, ["a>h2"]],
  ["is not in policy", apart, { b: "h2" }, ["a>h2"]],
])("names no rule for a guest that %s", (_title, wishes, places, moves) => {
  expect(reasons(wishes, places, ...moves)).toEqual([]);
});
