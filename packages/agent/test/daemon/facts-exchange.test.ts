import type { HostFactsNotice, NoticeChannel } from "@berth/p2p/agent-notice";
import { expect, test } from "vitest";
import { FactsExchange } from "../../src/daemon/facts-exchange.ts";

/** The seconds of the first 200 at which a host tells its facts, which change at second 3. */
function toldAt(slower: number, change: Partial<HostFactsNotice>): number[] {
  const told: number[] = [];
  let second = 0;
  const exchange = new FactsExchange({
    channel: { broadcastNotice: () => told.push(second) } as unknown as NoticeChannel,
    facts: () => {
      const hears = [{ host: "h2", up: true, heardAgeMs: second }];
      return { policyDigest: "a", wallClockMs: second, hears, ...(second >= 3 && change) } as HostFactsNotice;
    },
  });
  for (; second < 200; second += 1) exchange.tick({ bootMs: second * 1000, monoMs: second * 1000 }, slower);
  return told;
}

test.each([
  ["nothing but ages", {}, [0, 10, 20], [0, 90, 180]],
  ["a peer that is lost", { hears: [{ host: "h2", up: false }] }, [0, 3, 13], [0, 8, 98]],
  ["another policy", { policyDigest: "b" }, [0, 3, 13], [0, 3, 93]],
])("%s: when a small fleet hears of it, and one of thirty", (_what, change, small, large) => {
  expect([1, 9].map((slower) => toldAt(slower, change).slice(0, 3))).toEqual([small, large]);
});
