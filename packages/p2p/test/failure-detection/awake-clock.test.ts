import { describe, expect, it } from "vitest";
import { AwakeClock } from "../../src/failure-detection/awake-clock.ts";
import { heartbeatIntervalMs, peerTiming, suspicionMs } from "../../src/peer-timing.ts";

function clockAt() {
  let now = 1_000;
  const clock = new AwakeClock(100, () => now);
  const advance = (ms: number) => {
    now += ms;
  };
  return { clock, pass: advance };
}

describe("AwakeClock", () => {
  it("follows real time while ticks are punctual", () => {
    const { clock, pass: advance } = clockAt();
    const startMs = clock.nowMs;
    for (let tick = 0; tick < 50; tick += 1) {
      advance(100);
      clock.tick();
    }
    expect(clock.nowMs - startMs).toBe(5_000);
    expect(clock.lagMs).toBe(0);
  });

  it("counts only two ticks of a one-minute stall", () => {
    const { clock, pass: advance } = clockAt();
    const startMs = clock.nowMs;
    advance(60_000);
    expect(clock.nowMs - startMs).toBe(200);
    clock.tick();
    expect(clock.nowMs - startMs).toBe(200);
    expect(clock.lagMs).toBe(59_800);
  });
});

describe("timeouts derived from the lease length", () => {
  it.each([2_000, 4_000, 10_000, 30_000])("time out an unanswered SYN early (lease of %i ms)", (fenceMs) => {
    const { connectMs } = peerTiming(fenceMs);
    expect(connectMs).toBeGreaterThanOrEqual(400);
    // The kernel retransmits a lost SYN after a second. With a short T_fence, the redial must come sooner.
    if (fenceMs <= 4_000) expect(connectMs).toBeLessThan(1_000);
  });

  it.each([2_000, 4_000, 10_000, 30_000])(
    "detect an unresponsive peer within half a lease (lease of %i ms)",
    (fenceMs) => {
      const { suspectMs, confirmMs, tickMs } = peerTiming(fenceMs);
      expect(suspectMs + confirmMs + 2 * tickMs).toBeLessThanOrEqual(fenceMs / 2);
    },
  );

  it.each([2_000, 4_000, 10_000, 30_000])(
    "do not suspect a peer whose heartbeat is one tick late (lease of %i ms)",
    (fenceMs) => {
      const timing = peerTiming(fenceMs);
      expect(suspicionMs(timing, timing.beatMs)).toBe(timing.suspectMs);
      expect(timing.beatMs + 2 * timing.tickMs).toBeLessThan(timing.suspectMs);
    },
  );

  it.each([
    [1, 1_000],
    [30, 1_000],
    [31, 1_000],
    [60, 1_000],
    [61, 1_200],
    [99, 1_600],
  ])("give each of %i links a heartbeat every %i ms, and extend the suspicion timeout to match", (links, pauseMs) => {
    const timing = peerTiming(4_000);
    expect(Math.round(heartbeatIntervalMs(timing, links, 30))).toBe(pauseMs);
    expect(suspicionMs(timing, pauseMs)).toBe(Math.max(1_250, pauseMs + 2 * timing.tickMs));
  });
});
