import fc from "fast-check";
import { expect, test } from "vitest";
import { checkProfile, claimLeaseMs, grantMs, profiles } from "../src/base/profile.ts";
import type { Profile } from "../src/base/types.ts";

test.each([
  ["fast", 2_800],
  ["lan", 5_200],
  ["lan-watchdog", 10_200],
  ["standard", 18_200],
  ["wan", 45_300],
] as const)("the voters' lease length of profile %s is close to the expected %i ms", (name, tableMs) => {
  expect(checkProfile(profiles[name])).toEqual([]);
  expect(Math.abs(grantMs(profiles[name]) - tableMs)).toBeLessThanOrEqual(100);
});

const times = fc.record({
  fenceMs: fc.integer({ min: 1_000, max: 60_000 }),
  stopMs: fc.integer({ min: 500, max: 10_000 }),
  watchdogMs: fc.integer({ min: 0, max: 60_000 }),
  rho: fc.double({ min: 0, max: 0.05, noNaN: true }),
  hostRate: fc.double({ min: -1, max: 1, noNaN: true }),
  voterRate: fc.double({ min: -1, max: 1, noNaN: true }),
});

test("the slowest host has stopped its guests before the fastest voter admits another owner, for all clock rates within the drift bound", () => {
  fc.assert(
    fc.property(times, ({ fenceMs, stopMs, watchdogMs, rho, hostRate, voterRate }) => {
      const p: Profile = { ...profiles.lan, fenceMs, stopMs, watchdogMs, rho };
      const hostDeadMs = (fenceMs + stopMs + watchdogMs) / (1 + hostRate * rho);
      const voterEndMs = (grantMs(p) - p.clockResolutionMs - p.pollMs) / (1 + voterRate * rho);
      expect(voterEndMs).toBeGreaterThanOrEqual(hostDeadMs - 1e-6);
    }),
  );
});

test("a lease length at the voters that violates the safety inequality is refused", () => {
  expect(checkProfile(profiles.lan, profiles.lan.fenceMs).map((f) => f.code)).toEqual(["PROFILE_GRANT_TOO_SHORT"]);
});

test("refuses each unworkable timing with its own error code", () => {
  const codes = (change: Partial<Profile>) => checkProfile({ ...profiles.lan, ...change }).map((f) => f.code);
  expect(codes({ renewMs: 3_000 })).toEqual(["PROFILE_RENEW_TOO_SLOW"]);
  expect(codes({ killMs: 2_000 })).toEqual(["PROFILE_KILL_AFTER_STOP"]);
  expect(codes({ pollMs: 600 })).toEqual(["PROFILE_POLL_TOO_SLOW"]);
  expect(codes({ rho: 0.5 })).toEqual(["PROFILE_RHO"]);
  expect(codes({ fenceMs: Number.NaN })).toEqual(["PROFILE_NOT_FINITE"]);
  expect(codes({ watchdogMs: -1 })).toEqual(["PROFILE_NOT_FINITE"]);
});

test("every profile leaves enough lease time for a claim just before a renewal", () => {
  for (const p of Object.values(profiles)) expect(p.fenceMs - p.renewMs).toBeGreaterThan(claimLeaseMs(p));
});
