import { expect, test } from "vitest";
import { compare, type Outcome } from "./comparison.ts";
import { Ledger } from "./ledger.ts";

const item = {
  state: "running",
  owner: null,
  size_bytes: 4,
  age_seconds: 1,
  reason: "it runs",
  at: "2026-01-01T10:00:00.000Z",
  hosts: ["h1"],
  features: ["holds"],
  events: [{ code: "CLAIMED", id: 1 }],
};
const withItem = (change: object) => ({ json: { kind: "GuestList", items: [{ ...item, ...change }] } });
const released: Outcome = { exit: 0, ...withItem({}), files: { disk: "21" }, domains: { db: "running, id 1" } };
const differencesOf = (change: Partial<Outcome>) => compare(released, { ...released, ...change });

test.each<[string, Partial<Outcome>, string]>([
  ["a new refusal", { exit: 6, json: undefined }, "exit"],
  ["output that is no longer JSON", { json: undefined }, "json"],
  ["a lost field", withItem({ owner: undefined }), "json.items[0].owner"],
  ["a lost sentence", withItem({ reason: undefined }), "json.items[0].reason"],
  ["a retyped measurement", withItem({ age_seconds: "1" }), "json.items[0].age_seconds"],
  ["a changed word", withItem({ state: "up" }), "json.items[0].state"],
  ["a changed size", withItem({ size_bytes: 5 }), "json.items[0].size_bytes"],
  ["another format of a time", withItem({ at: "2026-01-01 10:00" }), "json.items[0].at"],
  ["a further item", withItem({ hosts: ["h1", "h2"] }), "json.items[0].hosts"],
  ["a lost feature", withItem({ features: ["pins"] }), "json.items[0].features"],
  ["a lost field of an event", withItem({ events: [{ code: "CLAIMED" }] }), "json.items[0].events[CLAIMED].id"],
  ["the loss of all events", withItem({ events: [] }), "json.items[0].events"],
  ["a deleted file", { files: {} }, "files disk"],
  ["a leftover file", { files: { disk: "21", draft: "0" } }, "files draft"],
  ["reverted data", { files: { disk: "11" } }, "files disk"],
  ["a restart", { domains: { db: "running, id 2" } }, "domains db"],
])("%s is a difference", (_, change, at) => {
  expect(differencesOf(change)).toMatchObject([{ at }]);
});

test.each([
  ["a new field", { pinned: true }],
  ["a reworded sentence", { reason: "it is running" }],
  ["a later time", { age_seconds: 2, at: "2026-01-01T10:00:01.500Z" }],
  ["a new feature", { features: ["pins", "holds"] }],
  ["a further event", { events: [{ code: "JOB" }, { code: "CLAIMED", id: 2 }] }],
])("%s is no difference", (_, change) => {
  expect(differencesOf(withItem(change))).toEqual([]);
});

const newLedger = () => new Ledger([{ wasWrong: "", conditions: ["held"], commands: { stop: ["exit: 0 -> 6"] } }]);

test("a difference is accepted only for its condition and its command, and excuses no other", () => {
  const [ledger, refusal] = [newLedger(), differencesOf({ exit: 6 })];
  expect(ledger.problems("held", "stop", refusal)).toEqual([]);
  expect(ledger.problems("running", "stop", refusal)).toEqual(["exit: 0 -> 6"]);
  expect(ledger.problems("held", "start", refusal)).toEqual(["exit: 0 -> 6"]);
  expect(ledger.problems("held", "stop", differencesOf({ exit: 6, files: {} }))).toEqual([
    'files disk: "21" -> absent',
  ]);
});

test("an accepted difference that does not occur is a problem", () => {
  expect(newLedger().problems("held", "stop", [])).toEqual(["accepted, but no longer occurs: exit: 0 -> 6"]);
});

test("a file that already differs counts again only when it changes, but an exit code always counts", () => {
  const [ledger, differences] = [newLedger(), differencesOf({ exit: 1, files: { disk: "11" } })];
  ledger.advance(differences);
  expect(ledger.problems("held", "set", differences)).toEqual(["exit: 0 -> 1"]);
  expect(ledger.problems("held", "set", differencesOf({ files: {} }))).toHaveLength(1);
});
