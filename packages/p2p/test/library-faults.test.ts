import { expect, test } from "vitest";
import { watchUncaught } from "../src/library-faults.ts";

/** The error is synthetic; `packages/cli/test/library-faults.integration.test.ts` tests real ones. */
function verdictOn(name: string, ...frames: readonly string[]): string {
  const stack = [name, ...frames].join("\n    at ");
  let verdict = "";
  const unwatch = watchUncaught({
    onConnectionFault: () => (verdict = "tolerated"),
    onBug: () => (verdict = "fatal"),
  });
  process.listeners("uncaughtException").at(-1)?.(Object.assign(new Error(), { name, stack }), "uncaughtException");
  unwatch();
  return verdict;
}

const yamux = "YamuxMuxer.sendFrame (file:///b/node_modules/@libp2p/yamux/dist/src/muxer.js:127:3)";
const node = "process.processTicksAndRejections (node:internal/process/task_queues:105:5)";

test.each([
  [node, "tolerated"],
  ["Array.forEach (<anonymous>)", "tolerated"],
  ["next (file:///b/node_modules/it-pushable/dist/src/index.js:9:5)", "tolerated"],
  ["sender.sendFrame (file:///b/packages/p2p/src/patches/yamux.ts:60:5)", "tolerated"],
  ["send (/b/packages/cli/dist/vendor-libp2p-6fwdVxFn.cjs:60:5)", "tolerated"],
  ["PeerLink.send (file:///b/packages/p2p/src/transport/peer-link.ts:90:5)", "fatal"],
  ["send (file:///b/packages/cli/dist/libp2p-network-6fwdVxFn.mjs:90:5)", "fatal"],
  ["send (/usr/lib/node_modules/berth/packages/cli/dist/main-6fwdVxFn.cjs:90:5)", "fatal"],
])("a closed-stream error in yamux, called from %s, is %s", (caller, verdict) => {
  expect(verdictOn("StreamStateError", yamux, caller)).toBe(verdict);
});

test("another kind of error, or one that libp2p did not throw, is fatal", () => {
  expect(verdictOn("TypeError", yamux, node)).toBe("fatal");
  expect(verdictOn("StreamStateError", node)).toBe("fatal");
  expect(verdictOn("StreamStateError")).toBe("fatal");
});
