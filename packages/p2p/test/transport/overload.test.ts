import type { Connection } from "@libp2p/interface";
import { describe, expect, it } from "vitest";
import { AwakeClock } from "../../src/failure-detection/awake-clock.ts";
import type { Member } from "../../src/peer-network.ts";
import { PeerTally } from "../../src/peer-tally.ts";
import { peerTiming } from "../../src/peer-timing.ts";
import { Dialer, type DialerDependencies } from "../../src/transport/dialer.ts";
import { StreamGuard } from "../../src/transport/stream-guard.ts";

const peerId = "12D3KooWRSUeP2tpn8p6p6E9bL8Azsm1eY1CgvtX1ukGVTWaJPT1";
const member: Member = {
  hostId: "h1",
  peerId,
  addresses: ["/ip4/10.0.0.1/tcp/1", "/ip4/10.0.0.2/tcp/1"],
  role: "voter",
};
const tickMs = 100;

/** Dials hang by default, meet a different key with `else`, and are refused with `refusal`. */
function dialingHost({
  answers,
  others = [],
}: {
  readonly answers?: "else" | "refusal";
  readonly others?: readonly Member[];
} = {}) {
  let readMs = 0;
  const clock = new AwakeClock(tickMs, () => readMs);
  const dials: { readonly atMs: number; readonly addresses: number; endedMs?: number }[] = [];
  const dial = (addresses: readonly unknown[], { signal }: { signal: AbortSignal }) =>
    new Promise<Connection>((_, reject) => {
      const entry: (typeof dials)[number] = { atMs: readMs, addresses: addresses.length };
      dials.push(entry);
      if (answers === "else") reject(new Error("Payload identity key does not match expected remote identity key"));
      if (answers === "refusal") reject(new Error("ECONNREFUSED"));
      signal.addEventListener("abort", () => {
        entry.endedMs = readMs;
        reject(signal.reason);
      });
    });
  const deps = {
    node: {
      dial,
      services: { connect: (address: unknown, options: { signal: AbortSignal }) => dial([address], options) },
    },
    links: { get: () => undefined },
    tally: new PeerTally(() => {}),
    clock,
    timing: peerTiming(4_000),
    connections: () => [],
    standby: () => undefined,
    isDialed: () => true,
    addressesOf: ({ addresses }: Member) => addresses,
    diagnose: async () => undefined,
  } as unknown as DialerDependencies;
  const dialer = new Dialer(deps);
  const advance = async (ms: number, everyMs = tickMs, listed = member) => {
    for (const endMs = readMs + ms; readMs < endMs; ) {
      readMs += everyMs;
      clock.tick();
      dialer.tick([listed, ...others]);
      await Promise.resolve();
      await new Promise((resolve) => setImmediate(resolve));
    }
  };
  return { dialler: dialer, dials, pass: advance };
}

describe("a dial that stalls", () => {
  it("is retried with twice the timeout and one address at a time", async () => {
    const { dials, pass: advance } = dialingHost();
    await advance(70_000);
    const tookMs = dials.flatMap(({ atMs, endedMs }) => (endedMs === undefined ? [] : [endedMs - atMs]));
    expect(tookMs.slice(0, 5)).toEqual([2_100, 4_100, 8_100, 16_100, 16_100]);
    expect(dials.slice(0, 4).map(({ addresses }) => addresses)).toEqual([2, 1, 1, 1]);
  });

  it("has its timeout reset once the peer has connected", async () => {
    const { dialler: dialer, dials, pass: advance } = dialingHost();
    await advance(12_000);
    dialer.succeeded(member);
    const before = dials.length;
    await advance(30_000);
    // The dial that was in progress counts as the first timeout.
    expect((dials[before]?.endedMs ?? 0) - (dials[before]?.atMs ?? 0)).toBe(4_100);
  });

  it("does not time out because of a stall of this host", async () => {
    const { dials, pass: advance } = dialingHost();
    await advance(100);
    await advance(9_000, 3_000);
    expect(dials).toEqual([{ atMs: 100, addresses: 2 }]);
    await advance(2_000);
    expect(dials[0]?.endedMs).toBeLessThan(11_100);
  });
});

describe("a member whose address leads to a machine with a different key", () => {
  it("is rarely redialed, but immediately when its key in the member list changes", async () => {
    const { dials, pass: advance } = dialingHost({ answers: "else" });
    await advance(10_000);
    expect(dials).toHaveLength(1);
    await advance(tickMs, tickMs, { ...member, peerId: "12D3KooWQpbE1CGu7MfGZ9C25YBQhEarr9KRaWihb9SQpQVMtbG1" });
    expect(dials).toHaveLength(2);
  });
});

describe("a host in a fleet of 37", () => {
  const others = Array.from({ length: 35 }, (_, index) => ({ ...member, hostId: `o${index}` }));

  it("allows eight times the usual dial timeout", async () => {
    const { dials, pass: advance } = dialingHost({ others });
    await advance(17_000);
    expect(dials[0]).toMatchObject({ atMs: 100, endedMs: 16_200 });
  });

  it("staggers dials to unreachable members, and dials them all as soon as one is back", async () => {
    const { dialler: dialer, dials, pass: advance } = dialingHost({ answers: "refusal", others });
    dialer.lost(member);
    await advance(60_000);
    expect(dials.splice(0).length / 60).toSatisfy((perSecond) => perSecond > 2 && perSecond < 10);
    dialer.succeeded(member);
    await advance(500);
    expect(dials.length).toBeGreaterThanOrEqual(36);
  });
});

describe("a connected peer without all its streams", () => {
  it("is disconnected after a timeout that doubles each time, and is reset once it has all streams", async () => {
    const disconnects: number[] = [];
    let isComplete = false;
    let nowMs = 0;
    const connection = { abort: () => disconnects.push(nowMs) } as unknown as Connection;
    const guard = new StreamGuard({
      tally: new PeerTally(() => {}),
      negotiationMs: 2_000,
      connections: () => [connection],
      missingPart: () => (isComplete ? undefined : "an inbound gossip stream"),
      reopen: () => false,
      diagnose: async () => undefined,
    });
    const advance = async (ms: number) => {
      for (const endMs = nowMs + ms; nowMs < endMs; nowMs += 500) {
        guard.check([member], nowMs);
        await new Promise((resolve) => setImmediate(resolve));
      }
    };
    await advance(100_000);
    const pauses = disconnects.map((atMs, index) => atMs - (disconnects[index - 1] ?? 0));
    expect(pauses.slice(0, 5)).toEqual([3_500, 6_500, 12_500, 24_500, 32_500]);
    isComplete = true;
    await advance(500);
    isComplete = false;
    disconnects.length = 0;
    const completeMs = nowMs - 500;
    await advance(8_000);
    expect(disconnects.map((atMs) => atMs - completeMs).slice(0, 2)).toEqual([1_500, 5_000]);
  });

  it("has its gossip stream reopened on the existing connection before it is disconnected", async () => {
    const done: string[] = [];
    const guard = new StreamGuard({
      tally: new PeerTally(() => {}),
      negotiationMs: 2_000,
      connections: () => [{ abort: () => done.push("cut") } as unknown as Connection],
      missingPart: () => "an outbound gossip stream",
      reopen: () => done.push("asked again") > 0,
      diagnose: async () => undefined,
    });
    for (let nowMs = 0; nowMs <= 7_000; nowMs += 500) {
      guard.check([member], nowMs);
      await new Promise((resolve) => setImmediate(resolve));
    }
    expect(done).toEqual(["asked again", "cut"]);
  });
});
