import { setImmediate as nextTurn } from "node:timers/promises";
import type { Message } from "@berth/claims";
import { expect, onTestFinished, test, vi } from "vitest";
import { Inbox } from "../../src/transport/inbox.ts";

const head = { fleet: "f", cfg: 1, life: 1 };
const renew: Message = { kind: "renew", ...head, inc: 1, nonce: "n", attempt: 1 };
const push: Message = { kind: "gossip-push", ...head, entries: [] };

function prepare(count: number, n = 1): Message {
  const guests = Array.from({ length: count }, (_, index) => `web${index}`);
  return { kind: "prepare", ...head, ballot: { n, host: "h1", life: 1 }, guests };
}

/** Creates an inbox whose listener takes longer than a time slice for each message. */
function slowHost(isLagging = false) {
  // A slice that begins late is longer, so only the listener may advance the clock.
  let nowMs = performance.now();
  const clock = vi.spyOn(performance, "now").mockImplementation(() => nowMs);
  onTestFinished(() => clock.mockRestore());
  const delivered: string[] = [];
  const inbox = new Inbox({ checked: (_from, message) => message, onDropped() {}, isLagging: () => isLagging });
  inbox.listeners.add((from) => {
    nowMs += 6;
    delivered.push(from);
  });
  return { inbox, heard: delivered };
}

test.each([
  ["gossip", push],
  ["claims", prepare(1)],
])("delivers a renewal ahead of queued %s", async (_what, message) => {
  const { inbox, heard: delivered } = slowHost();
  for (const from of ["a", "b", "c"]) inbox.take(from, message);
  await nextTurn();
  inbox.take("renews", renew);
  await expect.poll(() => delivered).toEqual(["a", "renews", "b", "c"]);
});

test("drops a retransmitted claim while the original is queued, but delivers it afterward", async () => {
  const { inbox, heard: delivered } = slowHost();
  for (const message of [prepare(1), prepare(1), prepare(1, 2)]) inbox.take("a", message);
  inbox.take("b", prepare(1));
  await expect.poll(() => delivered).toEqual(["a", "a", "b"]);
  inbox.take("a", prepare(1));
  await expect.poll(() => delivered).toEqual(["a", "a", "b", "a"]);
});

test("delivers claims before gossip on a lagging host", async () => {
  const { inbox, heard: delivered } = slowHost(true);
  inbox.take("gossips", push);
  inbox.take("claims", prepare(1));
  await expect.poll(() => delivered).toEqual(["claims", "gossips"]);
});
