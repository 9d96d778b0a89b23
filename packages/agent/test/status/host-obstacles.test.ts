/** Findings, status and commands agree with the protocol on which hosts can take a guest. */

import { expect, it } from "vitest";
import { guestPromise } from "../../../../test/support/guest-promise.ts";
import { buildSnapshot, firstClaim, guestAdvertEntry } from "../../../../test/support/snapshot-builder.ts";
import { checkRequest } from "../../src/operations/check-request.ts";
import { failoverOf } from "../../src/status/views/failover.ts";
import { misplacedGuests } from "../../src/status/views/misplaced-guests.ts";

const hosts = ["h1", "h2", "h3"];

it("reports a guest outside its class if the only other host is not ready or is held", () => {
  const misplaced = (change: object) => {
    const gossip = [guestAdvertEntry("h2", "batch1", { classMatch: false })];
    const snapshot = buildSnapshot({ hosts, guests: {}, gossip, advert: { h3: { matches: ["batch"] } }, change });
    const promises = [guestPromise("batch1", { hostClass: "batch", hostHolds: false })];
    return misplacedGuests({ ...snapshot, policy: { ...snapshot.policy, promises } }).map(({ name }) => name);
  };
  const onH3 = (obstacle: object) => ({
    readiness: new Map([["h3", { obstacles: [{ guest: "batch1", ...obstacle }] }]]),
  });
  const holds = { orders: [{ subject: "host/h3", serial: 1, remainingMs: 60_000 }], isSettled: true };
  expect(misplaced(onH3({ why: "bridge br1 is missing" }))).toEqual(["batch1"]);
  expect(misplaced({ claims: { ...buildSnapshot({ hosts, guests: {} }).claims, holds } })).toEqual(["batch1"]);
  expect(misplaced(onH3({ why: "its disk is on h2", kind: "local-data" }))).toEqual([]);
});

it("does not list a host whose hypervisor is not responding as ready for a failover", () => {
  const change: object = { readiness: new Map(hosts.map((host) => [host, { obstacles: [] }])) };
  const snapshot = buildSnapshot({ hosts, guests: { web1: "h1" }, advert: { h3: { hypervisor: false } }, change });
  expect(
    failoverOf({ guest: "web1", promise: guestPromise("web1"), claim: { claim: firstClaim("h1") } }, snapshot),
  ).toEqual({
    ready: ["h2"],
    unknown: [],
    obstacles: [{ host: "h3", why: "its hypervisor is not responding", unknown: false }],
  });
});

it("refuses a takeover on a drained host, which would not claim the guest", () => {
  const command = { kind: "takeover", guest: "web3", from: "h3", operator: "ann" } as const;
  const check = (draining: boolean) =>
    checkRequest(
      { command },
      buildSnapshot({ hosts, guests: { web3: "h3" }, silent: { h3: 60 }, change: { draining } }),
    );
  expect(check(false).guests).toEqual(["web3"]);
  expect(() => check(true)).toThrow("h1 would not start web3: h1 is being drained");
});
