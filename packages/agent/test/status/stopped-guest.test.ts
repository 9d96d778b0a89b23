import { expect, it } from "vitest";
import { buildSnapshot } from "../../../../test/support/snapshot-builder.ts";
import { guestItems } from "../../src/status/views/fleet-guests.ts";

it.each([
  ["off", "is in force", {}, 5_000],
  ["unknown", "has ended", { remainingMs: 0 }, 5_000],
  ["unknown", "is not confirmed", { isConfirmed: false }, 5_000],
  ["unknown", "is known only to a host without a lease", {}, 0],
])("while a host is away, a guest without an owner is %s if its stop %s", (state, _, change, leaseRemainingMs) => {
  const built = buildSnapshot({ hosts: ["h1", "h2", "h3"], guests: { db: null }, silent: { h3: 40 } });
  const stops = [{ guest: "db", by: "ann", serial: 1, isConfirmed: true, ...change }];
  expect(guestItems({ ...built, claims: { ...built.claims, stops, leaseRemainingMs } })).toMatchObject([{ state }]);
});
