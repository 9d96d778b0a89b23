import fc from "fast-check";
import { expect, test } from "vitest";
import type { GossipEntry, GossipMessage } from "../../src/formats/messages.ts";
import { GossipStore } from "../../src/gossip/store.ts";
import { guestAdvert as advert, hostAdvert, Peer, start } from "./gossip-peers.ts";

const entry: fc.Arbitrary<GossipEntry> = fc
  .record({
    origin: fc.constantFrom("h1", "h2"),
    life: fc.integer({ min: 1, max: 2 }),
    seq: fc.integer({ min: 1, max: 6 }),
    key: fc.constantFrom("guest/a", "guest/b", "guest/c"),
  })
  .map((e) => ({ ...e, body: e.seq === 6 ? null : advert(e.key.slice(6), e.seq) }));

test("digests do not depend on the order in which entries arrive", () => {
  fc.assert(
    fc.property(fc.array(entry, { maxLength: 30 }), fc.nat(), (entries, offset) => {
      const first = new GossipStore();
      const second = new GossipStore();
      // An origin uses each (life, seq) once.
      const published = [...new Map(entries.map((e) => [`${e.origin} ${e.life} ${e.seq}`, e])).values()];
      for (const e of published) first.apply(e);
      for (let i = 0; i < published.length; i += 1) {
        const e = published[(i * 7 + offset) % published.length] ?? published[0];
        if (e !== undefined && published.length % 7 !== 0) second.apply(e);
      }
      for (const e of published) second.apply(e);
      expect(second.digests).toEqual(first.digests);
      expect(second.differing(first.digests)).toEqual([]);
    }),
  );
});

test("an older entry never replaces a newer one", () => {
  const store = new GossipStore();
  const published = (seq: number): GossipEntry => ({
    origin: "h1",
    life: 1,
    seq,
    key: "guest/a",
    body: advert("a", seq),
  });
  expect(store.apply(published(2))).toBe(true);
  expect(store.apply(published(1))).toBe(false);
  expect(store.guest("a").get("h1")?.epoch).toBe(2);
});

test("a host's new agent run withdraws the entries of its earlier runs", () => {
  const store = new GossipStore();
  store.apply({ origin: "h1", life: 1, seq: 9, key: "guest/a", body: advert("a", 1) });
  store.apply({ origin: "h1", life: 2, seq: 1, key: "guest/b", body: advert("b", 1) });
  expect(store.guest("a").size).toBe(0);
  expect(store.apply({ origin: "h1", life: 1, seq: 10, key: "guest/a", body: advert("a", 2) })).toBe(false);
});

test("two hosts that missed each other's entries converge after one digest exchange, in messages below 64 KiB", () => {
  const a = new Peer("h1");
  const b = new Peer("h2");
  for (let i = 0; i < 3_000; i += 1) a.gossip.advertise(`guest/a${i}`, advert(`a${i}`, 1), start);
  for (let i = 0; i < 500; i += 1) b.gossip.advertise(`guest/b${i}`, advert(`b${i}`, 1), start);
  a.gossip.flush();
  b.gossip.flush();
  a.take();
  b.take();
  a.gossip.onConnected("h2", start);
  let largest = 0;
  for (let round = 0; round < 4; round += 1) {
    for (const [from, name, to] of [
      [a, "h1", b],
      [b, "h2", a],
    ] as const)
      for (const message of from.take()) {
        largest = Math.max(largest, JSON.stringify(message).length);
        to.gossip.onMessage(name, message, start);
      }
  }
  expect(a.gossip.store.digests).toEqual(b.gossip.store.digests);
  expect(a.gossip.store.guest("b499").size).toBe(1);
  expect(b.gossip.store.guest("a2999").size).toBe(1);
  expect(largest).toBeLessThan(65_536);
});

test("a host whose run number is lower after a disk wipe raises it, so that its adverts are accepted again", () => {
  const before = new Peer("h1", 900);
  const other = new Peer("h2");
  before.gossip.advertise("guest/a", advert("a", 1), start);
  before.gossip.flush();
  for (const message of before.take()) other.gossip.onMessage("h1", message, start);
  const wiped = new Peer("h1", 5);
  wiped.gossip.advertise("guest/b", advert("b", 7), start);
  wiped.gossip.flush();
  wiped.take();
  wiped.gossip.onConnected("h2", start);
  other.gossip.onConnected("h1", start);
  for (let round = 0; round < 4; round += 1) {
    for (const message of wiped.take()) other.gossip.onMessage("h1", message, start);
    for (const message of other.take()) wiped.gossip.onMessage("h2", message, start);
    wiped.gossip.flush();
  }
  expect(other.gossip.store.guest("b").get("h1")?.epoch).toBe(7);
  expect(other.gossip.store.guest("a").size).toBe(0);
});

test("a host whose clone has published more under the same run number raises it", () => {
  const [original, clone, other] = [new Peer("h1", 5), new Peer("h1", 5), new Peer("h2")];
  for (const epoch of [1, 2, 3]) clone.gossip.advertise("guest/a", advert("a", epoch), start);
  clone.gossip.flush();
  for (const message of clone.take()) other.gossip.onMessage("h1", message, start);
  original.gossip.advertise("guest/a", advert("a", 7), start);
  original.gossip.flush();
  original.gossip.onConnected("h2", start);
  other.gossip.onConnected("h1", start);
  for (let round = 0; round < 4; round += 1) {
    for (const message of original.take()) other.gossip.onMessage("h1", message, start);
    for (const message of other.take()) original.gossip.onMessage("h2", message, start);
    original.gossip.flush();
  }
  expect(other.gossip.store.guest("a").get("h1")?.epoch).toBe(7);
});

const at = (ms: number) => ({ bootMs: ms, monoMs: ms });

/** Returns a peer that has published its host advert, and received another host's over a direct link. */
function connectedPeer() {
  const peer = new Peer("h1");
  peer.gossip.advertise("host", hostAdvert, start);
  peer.gossip.flush();
  peer.gossip.onConnected("h2", start);
  const entries = [{ origin: "h2", life: 1, seq: 1, key: "host", body: hostAdvert }];
  peer.gossip.onMessage("h2", { kind: "gossip-push", fleet: "f", cfg: 1, entries }, start);
  return peer;
}

/** Ticks the peer once a second, calling `each` first, and counts the pushes that it sends. */
function repeats(peer: Peer, fromMs: number, forMs: number, each: (ms: number) => void = () => {}): number {
  peer.take();
  for (let ms = fromMs; ms < fromMs + forMs; ms += 1_000) {
    each(ms);
    peer.gossip.tick(at(ms));
    peer.gossip.flush();
  }
  return peer.take().filter(({ kind }) => kind === "gossip-push").length;
}

test("a host republishes its advert twice a minute while fully connected, and every two seconds while a link is down", () => {
  const linked = connectedPeer();
  const reportLink = (ms: number) => linked.gossip.onReachablePeers([{ host: "h2", ageMs: 0 }], at(ms));
  expect(repeats(linked, 0, 10_000, reportLink)).toBe(1);
  expect(repeats(linked, 10_000, 60_000, reportLink)).toBe(2);
  expect(repeats(linked, 70_000, 20_000, (ms) => linked.gossip.onReachablePeers([], at(ms)))).toBeGreaterThanOrEqual(9);
});

test("frequent republishing stops once the unreachable peer has been gone for a minute", () => {
  const left = connectedPeer();
  expect(repeats(left, 0, 60_000)).toBeGreaterThan(25);
  expect(repeats(left, 70_000, 60_000)).toBe(2);
});

test("traffic on a link proves that a peer is alive only after its advert has arrived over that link", () => {
  const { gossip } = connectedPeer();
  gossip.onReachablePeers([{ host: "h2", ageMs: 400 }], at(9_000));
  expect(gossip.lastSeenMs("h2")).toBe(8_600);
  gossip.onConnected("h2", at(10_000));
  gossip.onReachablePeers([{ host: "h2", ageMs: 0 }], at(12_000));
  expect(gossip.lastSeenMs("h2")).toBe(8_600);
  const relayed = { origin: "h2", life: 1, seq: 2, key: "host", body: hostAdvert };
  gossip.onMessage("h3", { kind: "gossip-push", fleet: "f", cfg: 1, entries: [relayed] }, at(13_000));
  gossip.onReachablePeers([{ host: "h2", ageMs: 0 }], at(15_000));
  expect(gossip.lastSeenMs("h2")).toBe(13_000);
  const direct = { ...relayed, life: 2, seq: 1 };
  gossip.onMessage("h2", { kind: "gossip-push", fleet: "f", cfg: 1, entries: [direct] }, at(16_000));
  gossip.onReachablePeers([{ host: "h2", ageMs: 0 }], at(17_000));
  expect(gossip.lastSeenMs("h2")).toBe(17_000);
});

test("sends digests every two seconds while adverts change, and every ten seconds when idle", () => {
  const digests = (peer: Peer, fromMs: number, forMs: number) => {
    peer.take();
    for (let ms = fromMs; ms < fromMs + forMs; ms += 500) peer.gossip.tick(at(ms));
    return peer.take().filter(({ kind }) => kind === "gossip-digest").length;
  };
  const peer = connectedPeer();
  expect(digests(peer, 0, 20_000)).toBeGreaterThanOrEqual(9);
  digests(peer, 20_000, 10_000);
  expect(digests(peer, 30_000, 60_000)).toBe(6);
  peer.gossip.advertise("guest/a", advert("a", 1), at(90_000));
  digests(peer, 90_000, 10_000);
  expect(digests(peer, 100_000, 10_000)).toBeGreaterThanOrEqual(4);
});

test("a host that connects to many peers fetches a large store from one, and exchanges own entries with all", () => {
  const peers = new Map(Array.from({ length: 9 }, (_, index) => [`h${index}`, new Peer(`h${index}`)]));
  const [newcomer, others] = [peers.get("h0") as Peer, [...peers].slice(1)];
  for (const [name, peer] of peers) {
    for (let i = 0; i < 100; i += 1) peer.gossip.advertise(`guest/${name}-${i}`, advert(`${name}-${i}`, 1), start);
    peer.gossip.flush();
    for (const push of peer.take())
      if (peer !== newcomer) for (const [, other] of others) other.gossip.onMessage(name, push, start);
  }
  for (const [name, peer] of others) {
    peer.gossip.advertise(`guest/${name}-unsent`, advert(`${name}-unsent`, 1), start);
    peer.gossip.onConnected("h0", start);
    newcomer.gossip.onConnected(name, start);
  }
  let received = 0;
  for (let round = 0; round < 4; round += 1)
    for (const [name, peer] of [...peers].reverse())
      for (const { to, message } of peer.outbox.take(undefined).send) {
        if (to === "h0" && message.kind === "gossip-push") received += message.entries.length;
        peers.get(to)?.gossip.onMessage(name, message as GossipMessage, start);
      }
  expect(newcomer.gossip.store.all()).toHaveLength(908);
  for (const [, peer] of others) expect(peer.gossip.store.guest("h0-99").size).toBe(1);
  expect(received).toBeLessThan(4 * 800);
});
