/** A member floods the gossip: the stored entries stay bounded, and the other hosts still converge. */
import fc from "fast-check";
import { expect, test } from "vitest";
import type { GossipEntry } from "../../src/formats/messages.ts";
import { GossipStore, liveMax } from "../../src/gossip/store.ts";
import { guestAdvert as advert, hostAdvert, Peer, start } from "./gossip-peers.ts";

const floodEntry = (n: number, life = 1): GossipEntry => ({
  origin: "mad",
  life,
  seq: n + 1,
  key: `guest/g${n}`,
  body: advert(`g${n}`, 1),
});
const floodEntries = (from: number, to: number) =>
  Array.from({ length: to - from }, (_, index) => floodEntry(from + index));

function receive(peer: Peer, entries: readonly GossipEntry[], from = "mad"): void {
  peer.gossip.onMessage(from, { kind: "gossip-push", fleet: "f", cfg: 1, entries }, start);
}

test("limits the guest adverts of a flooding member, and logs that once", () => {
  const peer = new Peer("h1");
  receive(peer, [{ origin: "mad", life: 1, seq: 99_999, key: "host", body: hostAdvert }, ...floodEntries(0, 60_000)]);
  expect(peer.gossip.entries(start)).toHaveLength(liveMax + 1);
  const again = floodEntries(0, liveMax + 1).map((entry) => ({ ...entry, life: 2 }));
  receive(peer, again);
  receive(peer, [{ origin: "h2", life: 1, seq: 1, key: "guest/z", body: advert("z", 1) }], "h2");
  expect(peer.gossip.entries(start)).toHaveLength(liveMax + 1);
  expect(peer.gossip.store.guest("z").size).toBe(1);
  expect(peer.outbox.take(undefined).notes).toEqual([
    { level: "warning", code: "GOSSIP_FLOODED", host: "mad", text: expect.stringContaining("mad reports more than") },
  ]);
});

test("a withdrawn advert frees capacity for another", () => {
  const store = new GossipStore({ guestsMax: 2 });
  for (const entry of floodEntries(0, 3)) store.apply(entry);
  expect(store.guest("g2").size).toBe(0);
  store.apply({ ...floodEntry(0), seq: 10, body: null });
  expect(store.apply({ ...floodEntry(2), seq: 11 })).toBe(true);
  expect(store.apply({ ...floodEntry(1), seq: 12 })).toBe(true);
  expect([...store.guest("g1").keys(), ...store.guest("g2").keys()]).toEqual(["mad", "mad"]);
});

test("refuses an advert under a key that does not match it", () => {
  const store = new GossipStore();
  expect(store.apply({ origin: "mad", life: 1, seq: 1, key: "host", body: hostAdvert })).toBe(true);
  expect(store.apply({ origin: "mad", life: 1, seq: 2, key: "guest/a", body: hostAdvert })).toBe(false);
  expect(store.apply({ ...floodEntry(3), key: "guest/a" })).toBe(false);
  expect(store.all()).toHaveLength(1);
});

const change = fc
  .record({ key: fc.nat(7), seq: fc.integer({ min: 1, max: 20 }), isGone: fc.boolean() })
  .map(
    ({ key, seq, isGone }): GossipEntry => ({ ...floodEntry(key), seq, body: isGone ? null : advert(`g${key}`, seq) }),
  );

test("stores that received different parts of a flood, in any order, converge after exchanging their entries", () => {
  const received = fc.uniqueArray(change, { selector: ({ seq }) => seq, maxLength: 20 });
  fc.assert(
    fc.property(received, received, (first, second) => {
      const [a, b] = [new GossipStore({ guestsMax: 3 }), new GossipStore({ guestsMax: 3 })];
      // An origin uses each sequence number once.
      const bySeq = new Map([...first, ...second].map((entry) => [entry.seq, entry]));
      for (const { seq } of first) a.apply(bySeq.get(seq) ?? floodEntry(0));
      for (const { seq } of second) b.apply(bySeq.get(seq) ?? floodEntry(0));
      for (let round = 0; round < 3; round += 1) {
        for (const entry of a.all()) b.apply(entry);
        for (const entry of b.all()) a.apply(entry);
      }
      expect(a.differing(b.digests)).toEqual([]);
      expect(a.all().filter(({ body }) => body !== null).length).toBeLessThanOrEqual(3);
    }),
  );
});

test("two hosts that received different parts of a flood converge after one exchange", () => {
  const [a, b] = [new Peer("h1"), new Peer("h2")];
  receive(a, floodEntries(0, 30_000));
  receive(b, floodEntries(20_000, 50_000));
  const exchange = () => {
    a.gossip.onConnected("h2", start);
    let messages = 0;
    for (let round = 0; round < 4; round += 1) {
      const [fromA, fromB] = [a.take(), b.take()];
      for (const message of fromA) b.gossip.onMessage("h1", message, start);
      for (const message of fromB) a.gossip.onMessage("h2", message, start);
      messages += fromA.length + fromB.length;
    }
    return messages;
  };
  expect(exchange()).toBeGreaterThan(100);
  expect(a.gossip.store.digests).toEqual(b.gossip.store.digests);
  expect(exchange()).toBe(1);
});

test("does not request entries that the store would refuse", () => {
  const peer = new Peer("h1");
  receive(peer, floodEntries(0, 60_000));
  peer.take();
  const kept = new Set(peer.gossip.entries(start).map(({ entry }) => entry.key));
  const refused = floodEntries(0, 60_000).filter(({ key }) => !kept.has(key));
  const offer = (have: readonly GossipEntry[]) => {
    const versions = have.map(({ origin, key, life, seq }) => ({ origin, key, life, seq }));
    peer.gossip.onMessage("mad", { kind: "gossip-summary", fleet: "f", cfg: 1, buckets: [0], have: versions }, start);
    return peer.take().flatMap((message) => (message.kind === "gossip-want" ? message.want : []));
  };
  expect(refused).toHaveLength(40_000);
  expect(offer(refused)).toEqual([]);
  expect(offer([{ ...floodEntry(0), seq: 99_999 }])).toEqual([{ origin: "mad", key: "guest/g0" }]);
});

test("compares a large store once a minute while updates keep arriving, and soon after they stop", () => {
  const peer = new Peer("h1");
  receive(peer, floodEntries(0, 200));
  const digestsAt: number[] = [];
  for (let second = 2; second <= 76; second += 2) {
    const now = { bootMs: second * 1_000, monoMs: second * 1_000 };
    const entries = second <= 70 ? [floodEntry(200 + second)] : [];
    peer.gossip.onMessage("mad", { kind: "gossip-push", fleet: "f", cfg: 1, entries }, now);
    peer.gossip.tick(now);
    if (peer.take().some(({ kind }) => kind === "gossip-digest")) digestsAt.push(second);
  }
  expect(digestsAt).toEqual([2, 62, 74, 76]);
});
