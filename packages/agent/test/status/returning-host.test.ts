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

it.each([
  ["omits its copy once the guest has failed over and been released", {}, 3, [null]],
  ["shows its copy if the release is older than its claim", { epoch: 4 }, 3, ["h2"]],
  ["shows a copy that it ran without a claim", { owner: null }, 3, ["h2"]],
  ["shows a copy that needs no quorum", { mode: "gossip" }, 3, ["h2"]],
] as const)("while a former owner is silent, the list of guests %s", (_title, advert, epoch, hosts) => {
  const gossip = [
    guestAdvertEntry("h2", "web", advert, 30_000),
    guestAdvertEntry("h3", "web", { owner: null, epoch, state: "off" }),
  ];
  const snapshot = buildSnapshot({ hosts: ["h1", "h2", "h3"], guests: {}, silent: { h2: 30 }, gossip });
  expect(guestItems(snapshot).map(({ host }) => host)).toEqual(hosts);
});
