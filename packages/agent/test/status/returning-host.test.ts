import { expect, it } from "vitest";
import { buildSnapshot, guestAdvertEntry } from "../../../../test/support/snapshot-builder.ts";
import { guestItems } from "../../src/status/views/fleet-guests.ts";

it.each([
  ["hides the advert that it sent before it failed", 50, 30_000, ["h3"]],
  ["shows an advert that it has sent since", 50, 20, ["h2", "h3"]],
  ["shows an old advert that it does not withdraw", 6_000, 30_000, ["h2", "h3"]],
])("when a former owner has connected again, the list of guests %s", (_title, stateAgeMs, advertAgeMs, hosts) => {
  const gossip = [guestAdvertEntry("h2", "web", {}, advertAgeMs), guestAdvertEntry("h3", "web", { epoch: 2 })];
  const snapshot = buildSnapshot({ hosts: ["h1", "h2", "h3"], guests: {}, gossip });
  const peers = snapshot.peers.map((peer) => ({ ...peer, stateAgeMs }));
  expect(guestItems({ ...snapshot, peers }).map(({ host }) => host)).toEqual(hosts);
});
