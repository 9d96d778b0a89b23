import { expect, it } from "vitest";
import { AwakeClock } from "../../src/failure-detection/awake-clock.ts";
import { PeerRecord } from "../../src/failure-detection/peer-record.ts";
import { MtuProbes } from "../../src/paths/mtu-probes.ts";
import type { PingChannel } from "../../src/paths/ping-channel.ts";
import { peerTiming } from "../../src/peer-timing.ts";

/** Returns a function that advances time. With `stalls`, the peer also stops responding on its link. */
function suspected(path: { passes: "all" | "small" | "nothing"; stalls?: boolean }) {
  let nowMs = 0;
  const clock = new AwakeClock(100, () => nowMs);
  const record = new PeerRecord({ hostId: "h2", peerId: "p2", addresses: [], role: "voter" }, 0);
  const dial = async () => {
    if (path.passes === "nothing") throw new Error("no answer");
    const closed = Promise.withResolvers<boolean>();
    const ping = async (bytes = 0) => bytes === 0 || path.passes === "all" || closed.promise;
    return { ping, close: () => closed.resolve(false) } as unknown as PingChannel;
  };
  const probes = new MtuProbes({ clock, timing: peerTiming(4_000), record, dial, onChange: () => {} });
  probes.suspect("a", true);
  return async (ms: number) => {
    for (const endMs = nowMs + ms; nowMs < endMs; nowMs += 100) {
      clock.tick();
      if (path.stalls !== true) record.recordActivity(nowMs);
      probes.tick(true, nowMs);
      await new Promise(setImmediate);
    }
    return { small: probes.needsSmallPackets, holes: probes.blackHoles };
  };
}

it("reports a black hole after three failed probes, until large packets get through again", async () => {
  const path: Parameters<typeof suspected>[0] = { passes: "small" };
  const after = suspected(path);
  expect(await after(6_000)).toEqual({ small: true, holes: [] });
  expect(await after(200_000)).toEqual({ small: true, holes: ["a"] });
  path.passes = "all";
  expect(await after(20_000)).toEqual({ small: false, holes: [] });
});

it.each(["all", "nothing"] as const)("drops the suspicion immediately if the path passes %s", async (passes) => {
  expect(await suspected({ passes })(300)).toEqual({ small: false, holes: [] });
});

it("does not report a black hole for a peer that has stalled", async () => {
  const after = suspected({ passes: "small", stalls: true });
  expect((await after(55_000)).holes).toEqual([]);
  expect(await after(20_000)).toEqual({ small: false, holes: [] });
});
