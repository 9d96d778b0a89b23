import { expect, it } from "vitest";
import { PeerRecord } from "../../src/failure-detection/peer-record.ts";
import { Suspicions } from "../../src/failure-detection/suspicions.ts";
import { PeerTally } from "../../src/peer-tally.ts";
import { peerTiming } from "../../src/peer-timing.ts";
import type { PeerLinks } from "../../src/transport/peer-links.ts";

const timing = peerTiming(4_000);

/** Sets up one peer, last seen at 1,000 ms, and no links to probe through. */
function onePeer() {
  const links = { get: () => undefined, all: () => [], heartbeatIntervalMs: timing.beatMs } as unknown as PeerLinks;
  const record = new PeerRecord({ hostId: "h2", peerId: "p2", addresses: [], role: "voter" }, 0);
  record.up(1_000, [], false);
  const tally = new PeerTally(() => {});
  return { record, suspicions: new Suspicions({ self: "h1", links, timing, tally, record: () => record }) };
}

it("computes exactly when an unresponsive peer becomes suspect, and when it is down", () => {
  const { record, suspicions } = onePeer();
  const suspectAtMs = 1_000 + timing.suspectMs;
  expect(suspicions.dueMs(record, 1_500)).toBe(suspectAtMs);
  expect(suspicions.hasTimedOut(record, suspectAtMs)).toBe(false);
  expect(record.suspectedMs).toBeUndefined();
  expect(suspicions.hasTimedOut(record, suspectAtMs + 1)).toBe(false);
  expect(record.suspectedMs).toBe(suspectAtMs + 1);
  const downAtMs = suspectAtMs + 1 + timing.confirmMs;
  expect(suspicions.dueMs(record, suspectAtMs + 1)).toBe(downAtMs);
  expect(suspicions.hasTimedOut(record, downAtMs - 1)).toBe(false);
  expect(suspicions.hasTimedOut(record, downAtMs)).toBe(true);
});

it("clears the suspicion when a frame arrives from the peer", () => {
  const { record, suspicions } = onePeer();
  suspicions.hasTimedOut(record, 1_000 + timing.suspectMs + 1);
  record.recordActivity(2_400);
  expect(suspicions.dueMs(record, 2_400)).toBe(2_400 + timing.suspectMs);
});
