import { expect, test } from "vitest";
import { tombstonesMax } from "../../src/gossip/store.ts";
import { promisedNamesMax, rememberNames } from "../../src/guests/forgetting.ts";
import { guestAdvert, hostAdvert, Peer, start } from "../gossip/gossip-peers.ts";
import { SmallFleet } from "../support/small-fleet.ts";
import { promised } from "../support/small-machine.ts";

const three = ["h1", "h2", "h3"];
const longEnoughMs = 15 * 60_000;

function fleetWithRemovedGuest() {
  const fleet = new SmallFleet({ hosts: three, guests: [promised("g"), promised("stays")] });
  fleet.advanceUntil(() => fleet.running("g").length === 1 && fleet.running("stays").length === 1, 10_000);
  const owner = fleet.running("g")[0] ?? "";
  fleet.setPolicy([promised("stays")]);
  fleet.advance(1_000);
  fleet.machine(owner).domains.delete("g");
  fleet.observe(owner);
  fleet.advance(5_000);
  return { fleet, owner };
}

const advertsOf = (fleet: SmallFleet, host: string, guest: string) =>
  (fleet.machine(host).agent?.gossipEntries(fleet.now()) ?? []).filter(({ entry }) => {
    return entry.body?.kind === "guest" && entry.body.guest === guest;
  });

test("every host eventually forgets a removed guest, and keeps a promised one", () => {
  const { fleet } = fleetWithRemovedGuest();
  expect(advertsOf(fleet, "h1", "g").length).toBeGreaterThan(0);
  fleet.advance(longEnoughMs);
  for (const host of three) {
    expect(fleet.machine(host).agent?.guest("g")).toBeUndefined();
    expect(advertsOf(fleet, host, "g")).toEqual([]);
    expect(fleet.machine(host).agent?.guest("stays")).toBeDefined();
  }
});

test("a forgotten guest that is promised again continues with the next epoch while the voters keep its register", () => {
  const { fleet } = fleetWithRemovedGuest();
  fleet.advance(longEnoughMs);
  for (const host of three)
    expect(fleet.machine(host).store.get("voter-register/g")).toMatchObject({ value: { value: { owner: null } } });
  fleet.setPolicy([promised("g"), promised("stays")]);
  fleet.advanceUntil(() => fleet.running("g").length === 1, 15_000);
  const owner = fleet.running("g")[0] ?? "";
  expect(fleet.machine(owner).agent?.guest("g")?.claim?.epoch).toBe(3);
});

test("a host that forgot a guest leaves it to its owner when it is promised again", () => {
  const fleet = new SmallFleet({ hosts: three, guests: [promised("g")] });
  fleet.advanceUntil(() => fleet.running("g").length === 1, 10_000);
  const owner = fleet.running("g")[0] ?? "";
  const other = three.find((host) => host !== owner) ?? "";
  fleet.setPolicy([], other);
  fleet.advance(longEnoughMs);
  expect(fleet.machine(other).agent?.guest("g")).toBeUndefined();
  fleet.setPolicy([promised("g")], other);
  fleet.advance(30_000, () => expect(fleet.running("g")).toEqual([owner]));
  expect(fleet.machine(other).actions).not.toContain("start-paused g");
});

test("an owned guest is not forgotten, even if it is no longer promised or running", () => {
  const fleet = new SmallFleet({ hosts: three, guests: [promised("g")] });
  fleet.advanceUntil(() => fleet.running("g").length === 1, 10_000);
  const owner = fleet.running("g")[0] ?? "";
  fleet.setPolicy([]);
  fleet.advance(longEnoughMs);
  expect(fleet.machine(owner).agent?.guest("g")?.owned).toBe(true);
  for (const host of three) if (host !== owner) fleet.powerOff(host);
  fleet.advance(10_000);
  fleet.machine(owner).domains.clear();
  fleet.observe(owner);
  fleet.advance(longEnoughMs);
  expect(fleet.machine(owner).agent?.guest("g")?.owned).toBe(true);
});

test("the gossip store does not grow without bound as guests come and go", () => {
  const { gossip } = new Peer("h1");
  gossip.advertise("host", hostAdvert, start);
  for (let i = 0; i < tombstonesMax + 5_000; i += 1) {
    gossip.advertise(`guest/vm${i}`, guestAdvert(`vm${i}`, 1), start);
    gossip.advertise(`guest/vm${i}`, null, start);
  }
  expect(gossip.entries(start)).toHaveLength(tombstonesMax + 1);
  expect(gossip.store.uuid("u-vm1")).toEqual([]);
});

test("tombstones do not affect the digests", () => {
  const [a, b] = [new Peer("h1"), new Peer("h2")];
  const entry = { origin: "h3", life: 1, key: "guest/a" };
  a.gossip.store.apply({ ...entry, seq: 1, body: guestAdvert("a", 1) });
  a.gossip.store.apply({ ...entry, seq: 2, body: null });
  expect(a.gossip.store.differing(b.gossip.store.digests)).toEqual([]);
});

test("an entry that returns after its tombstone was dropped is withdrawn again by its origin", () => {
  const [origin, laggard] = [new Peer("h1"), new Peer("h2")];
  laggard.gossip.store.apply({ origin: "h1", life: 1, seq: 1, key: "guest/a", body: guestAdvert("a", 1) });
  for (let i = 0; i < 5; i += 1) origin.gossip.advertise("host", { ...hostAdvert, load: i }, start);
  laggard.gossip.onConnected("h1", start);
  for (let round = 0; round < 4; round += 1) {
    for (const message of laggard.take()) origin.gossip.onMessage("h2", message, start);
    origin.gossip.flush();
    for (const message of origin.take()) laggard.gossip.onMessage("h1", message, start);
  }
  expect(laggard.gossip.store.guest("a").size).toBe(0);
});

test("remembers the currently promised names and the last 10,000 others", () => {
  const ever = new Set<string>();
  expect(rememberNames(ever, new Set(["first", "stays"]))).toBe(true);
  expect(rememberNames(ever, new Set(["first", "stays"]))).toBe(false);
  for (let i = 0; i < promisedNamesMax; i += 1) rememberNames(ever, new Set(["stays", `vm${i}`]));
  expect(ever.has("stays")).toBe(true);
  expect(ever.has("first")).toBe(true);
  rememberNames(ever, new Set(["stays", "one", "more"]));
  rememberNames(ever, new Set(["stays"]));
  expect(ever.has("first")).toBe(false);
  expect(ever.size).toBe(promisedNamesMax + 1);
});
