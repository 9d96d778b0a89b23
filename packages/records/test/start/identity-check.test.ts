import { expect, test } from "vitest";
import { meaningOf } from "../../src/identity/promise-meaning.ts";
import { identityObstacle } from "../../src/start/identity-check.ts";
import { guest, type HostFacts, identityHost, on, succession } from "../identity/identity-host.ts";

const first = guest("db", "a.1", {}, on("/a", "/data"));
const reused = [succession(first, guest("db", "b.1"))];
const used = [succession(first, guest("db", "b.1", {}, on("/b", "/data")))];
const remedy = "`berth accept-data db` starts it from its promise";
const isUsed = `a later guest of its name has used files of it since it last wrote /a, /data; ${remedy}`;
const isMissing = `another guest has had its name since it last wrote /a, /data, and its record is on h1; ${remedy}`;
const isRenamed = "it was renamed from old, and that guest's last record has not reached this host from h1";
const repeated = expect.stringContaining("it has the id of old");

test.each<[string, HostFacts, unknown, unknown]>([
  ["a new guest", {}, undefined, undefined],
  ["a promise that repeats an id", { records: [guest("old", "a.1")], policy: { old: {} } }, repeated, repeated],
  ["a displaced guest whose disk was used", { records: used, setAside: [first] }, isUsed, isUsed],
  ["a displaced guest without its record", { records: reused }, isMissing, isMissing],
  ["a displaced guest with its record", { records: reused, setAside: [first] }, undefined, expect.any(String)],
  ["a guest whose record has its former name", { records: [guest("old", "a.1")] }, undefined, isRenamed],
])("%s is held back or not, in a forecast and at a start", (_, facts, forecast, start) => {
  const meaning = meaningOf(identityHost({ ...facts, policy: { ...facts.policy, db: { id: "a" } } }), "db");
  expect([identityObstacle("db", meaning, true), identityObstacle("db", meaning, false)]).toEqual([forecast, start]);
});
