import type { HoldbackState } from "@berth/claims";
import { expect, test } from "vitest";
import { holdbackProblems } from "../../src/status/health/holdback-problems.ts";

const paths = [{ address: "10.0.0.9", port: 2049 }];
const state: HoldbackState = {
  inc: 1,
  guests: [{ guest: "db", paths, state: "held" }],
  bystanders: [{ guest: "dns", process: { pid: 7, startTicks: 1 } }],
  working: ["router"],
  isFenced: false,
};

test("names the blocked paths, the guests whose writes wait, and the other guests that are paused", () => {
  expect(holdbackProblems(state)).toEqual([
    "blocks 10.0.0.9 port 2049 to hold back the last writes of db",
    "the writes and the guests continue when the lease returns",
    "paused until the storage is reachable again: dns",
  ]);
});

test("asks for a reboot after a fence, and names the guests that it would interrupt", () => {
  expect(holdbackProblems({ ...state, isFenced: true })[1]).toMatch(/reboot it after you have shut down router$/);
});

test("names only the paused guests once the paths are open", () => {
  expect(holdbackProblems({ ...state, guests: [] })).toEqual(["paused until the storage is reachable again: dns"]);
});
