import { afterEach, beforeEach, describe, expect, it, vi } from "vitest";
import { GossipBatcher, gossipHoldMaxMs, gossipHoldMs, type HoldTimer } from "../../src/loop/gossip-batcher.ts";
import { entriesPerMessage, type GossipEntry, type GossipPush } from "../../src/messages.ts";

const entry = (key: string, seq: number): GossipEntry => ({ origin: "h1", life: 1, seq, key, body: null });
const push = (entries: readonly GossipEntry[], cfg = 1): GossipPush => {
  return { kind: "gossip-push", fleet: "f", cfg, entries };
};

/** Vitest's own time, or another clock beside its timers. */
const timer = (nowMs: () => number = () => performance.now()): HoldTimer => ({
  nowMs,
  after: (ms, work) => {
    const waiting = setTimeout(work, ms);
    return () => clearTimeout(waiting);
  },
});

/** What a hold has published: configuration, and each entry as `key number`. */
function holdWithLog() {
  const published: { readonly cfg: number; readonly entries: readonly string[] }[] = [];
  const hold = new GossipBatcher(({ cfg, entries }) => {
    published.push({ cfg, entries: entries.map(({ key, seq }) => `${key} ${seq}`) });
  }, timer());
  return { hold, published };
}

describe("gossip that waits a moment", () => {
  beforeEach(() => void vi.useFakeTimers());
  afterEach(() => void vi.useRealTimers());

  it("is published once for everything that was said meanwhile, with the newest word of each key", () => {
    const { hold, published } = holdWithLog();
    hold.take(push([entry("guest/web1", 1)]));
    hold.take(push([entry("guest/web2", 2)]));
    hold.take(push([entry("guest/web1", 3)]));
    expect(published).toEqual([]);
    vi.advanceTimersByTime(gossipHoldMs);
    expect(published).toEqual([{ cfg: 1, entries: ["guest/web2 2", "guest/web1 3"] }]);
    vi.advanceTimersByTime(10 * gossipHoldMs);
    expect(published).toHaveLength(1);
  });

  it("does not wait longer because more is said", () => {
    const { hold, published } = holdWithLog();
    for (let seq = 1; seq <= 4; seq += 1) {
      hold.take(push([entry("host", seq)]));
      vi.advanceTimersByTime(gossipHoldMs / 2);
    }
    expect(published.map(({ entries }) => entries)).toEqual([["host 2"], ["host 4"]]);
  });

  it("speaks of the host last, as each of its pushes does", () => {
    const { hold, published } = holdWithLog();
    hold.take(push([entry("guest/web1", 1), entry("host", 2)]));
    hold.take(push([entry("guest/web2", 3), entry("host", 4)]));
    hold.flush();
    expect(published[0]?.entries).toEqual(["guest/web1 1", "guest/web2 3", "host 4"]);
  });

  it("leaves in as many messages as it needs, under the newest configuration", () => {
    const { hold, published } = holdWithLog();
    const many = Array.from({ length: entriesPerMessage }, (_, index) => entry(`guest/g${index}`, index));
    hold.take(push(many));
    hold.take(push([entry("host", 100)]));
    hold.take(push([entry("guest/g0", 101)], 2));
    expect(published).toEqual([]);
    hold.flush();
    expect(published.map(({ cfg, entries }) => [cfg, entries.length])).toEqual([
      [2, entriesPerMessage],
      [2, 1],
    ]);
    expect(published[1]?.entries).toEqual(["guest/g0 101"]);
  });

  it("waits longer on a host whose timers come late, and as long as before once they no longer do", () => {
    let nowMs = 0;
    const publish = vi.fn();
    const hold = new GossipBatcher(
      publish,
      timer(() => nowMs),
    );
    /** News whose timer comes late by `byMs`. @returns how long it waited, lateness apart */
    const heldMs = (byMs: number) => {
      publish.mockClear();
      hold.take(push([entry("host", 1)]));
      for (let ms = 1; ; ms += 1) {
        nowMs += 1;
        if (vi.getTimerCount() === 0) throw new Error("nothing waits");
        // The clock is ahead by the lateness when the timer comes, and only then.
        nowMs += byMs;
        vi.advanceTimersByTime(1);
        nowMs -= byMs;
        if (publish.mock.calls.length > 0) return ms;
      }
    };
    expect(heldMs(0)).toBe(gossipHoldMs);
    expect(heldMs(20)).toBe(gossipHoldMs);
    expect(heldMs(60)).toBe(gossipHoldMs);
    expect(heldMs(700)).toBe(600);
    expect(heldMs(0)).toBe(gossipHoldMaxMs);
    const calmer = Array.from({ length: 9 }, () => heldMs(0));
    expect(calmer.slice(0, 3)).toEqual([1_000, 500, 250]);
    expect(calmer.at(-1)).toBe(gossipHoldMs);
  });

  it("leaves with what a calm host says anyway, and waits on one that is short of time", () => {
    let nowMs = 0;
    const publish = vi.fn();
    const hold = new GossipBatcher(
      publish,
      timer(() => nowMs),
    );
    hold.take(push([entry("host", 1)]));
    hold.flushIfCalm();
    expect(publish).toHaveBeenCalledTimes(1);
    hold.take(push([entry("host", 2)]));
    nowMs += 1_000;
    vi.advanceTimersByTime(gossipHoldMs);
    expect(publish).toHaveBeenCalledTimes(2);
    hold.take(push([entry("host", 3)]));
    hold.flushIfCalm();
    expect(publish).toHaveBeenCalledTimes(2);
    hold.flush();
  });

  it("waits three times as long on a late host of a fleet of thirty", () => {
    let nowMs = 0;
    const publish = vi.fn();
    const hold = new GossipBatcher(
      publish,
      timer(() => nowMs),
      () => 30,
    );
    hold.take(push([entry("host", 1)]));
    nowMs += 1_000;
    vi.advanceTimersByTime(gossipHoldMs);
    hold.take(push([entry("host", 2)]));
    vi.advanceTimersByTime(3 * gossipHoldMaxMs - 1);
    expect(publish).toHaveBeenCalledTimes(1);
    vi.advanceTimersByTime(1);
    expect(publish).toHaveBeenCalledTimes(2);
  });

  it("waits ever longer in a large fleet while timers stay late, and not at all after a quiet while", () => {
    let [nowMs, fire] = [0, () => {}];
    const waits: number[] = [];
    const after = (ms: number, work: () => void) => {
      waits.push(ms);
      nowMs += ms + 30;
      fire = work;
      return () => {};
    };
    const hold = new GossipBatcher(vi.fn(), { nowMs: () => nowMs, after }, () => 30);
    for (const quietMs of [0, 0, 0, 0, 0, 31_000]) {
      nowMs += quietMs;
      hold.take(push([entry("host", 1)]));
      fire();
    }
    expect(waits).toEqual([20, 900, 1_800, 3_600, 6_000, 20]);
  });

  it("publishes nothing when nothing waits", () => {
    const { hold, published } = holdWithLog();
    hold.flush();
    vi.advanceTimersByTime(10 * gossipHoldMs);
    expect(published).toEqual([]);
  });
});
