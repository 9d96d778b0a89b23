import { EventEmitter } from "node:events";
import { expect, onTestFinished, test, vi } from "vitest";
import { isPeerLost, lastingPeerDowns } from "../../src/core/lost-peers.ts";

test.each([
  ["returns on the same connection", { isSameLink: true }, 0],
  ["returns on a new connection", { isSameLink: false }, 1],
  ["does not return", undefined, 1],
])("a silent peer that %s", (_, up, reports) => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const events = new EventEmitter();
  const on = (name: string) => (listener: (event: never) => void) => {
    events.on(name, listener as () => void);
    return () => {};
  };
  const listener = vi.fn();
  lastingPeerDowns({ onPeerDown: on("down"), onPeerUp: on("up") }).onPeerDown(listener);
  events.emit("down", { host: "h2", reason: "silent", heardAgeMs: 1_500 });
  vi.advanceTimersByTime(2_000);
  if (up) events.emit("up", { host: "h2", ...up });
  vi.advanceTimersByTime(1_000);
  expect(listener).toHaveBeenCalledTimes(reports);
});

test("a migration outlasts a short stall of its peer, but not a long one or the peer's removal", () => {
  const peers = [1_500, 4_000].map((heardAgeMs) => ({ state: "down" as const, heardAgeMs }));
  expect([...peers, undefined].map(isPeerLost)).toEqual([false, true, true]);
});
