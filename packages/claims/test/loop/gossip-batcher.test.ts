import { afterEach, beforeEach, describe, expect, it, vi } from "vitest";
import { entriesPerMessage, type GossipEntry, type GossipPush } from "../../src/formats/messages.ts";
import { type BatchTimer, GossipBatcher, gossipDelayMaxMs, gossipDelayMs } from "../../src/loop/gossip-batcher.ts";

const entry = (key: string, seq: number): GossipEntry => ({ origin: "h1", life: 1, seq, key, body: null });
const push = (entries: readonly GossipEntry[], cfg = 1): GossipPush => {
  return { kind: "gossip-push", fleet: "f", cfg, entries };
};

const timer = (nowMs: () => number = () => performance.now()): BatchTimer => ({
  nowMs,
  after: (ms, work) => {
    const waiting = setTimeout(work, ms);
    return () => clearTimeout(waiting);
  },
});

/** Returns a batcher and a log of its publications: the configuration, and each entry as `key seq`. */
function batcherWithLog() {
  const published: { readonly cfg: number; readonly entries: readonly string[] }[] = [];
  const batcher = new GossipBatcher(({ cfg, entries }) => {
    published.push({ cfg, entries: entries.map(({ key, seq }) => `${key} ${seq}`) });
  }, timer());
  return { hold: batcher, published };
}

describe("gossip batching", () => {
  beforeEach(() => void vi.useFakeTimers());
  afterEach(() => void vi.useRealTimers());

  it("publishes queued pushes once, with the newest entry for each key", () => {
    const { hold: batcher, published } = batcherWithLog();
    batcher.add(push([entry("guest/web1", 1)]));
    batcher.add(push([entry("guest/web2", 2)]));
    batcher.add(push([entry("guest/web1", 3)]));
    expect(published).toEqual([]);
    vi.advanceTimersByTime(gossipDelayMs);
    expect(published).toEqual([{ cfg: 1, entries: ["guest/web2 2", "guest/web1 3"] }]);
    vi.advanceTimersByTime(10 * gossipDelayMs);
    expect(published).toHaveLength(1);
  });

  it("does not extend the delay when more pushes arrive", () => {
    const { hold: batcher, published } = batcherWithLog();
    for (let seq = 1; seq <= 4; seq += 1) {
      batcher.add(push([entry("host", seq)]));
      vi.advanceTimersByTime(gossipDelayMs / 2);
    }
    expect(published.map(({ entries }) => entries)).toEqual([["host 2"], ["host 4"]]);
  });

  it("keeps the host advert after the guest adverts", () => {
    const { hold: batcher, published } = batcherWithLog();
    batcher.add(push([entry("guest/web1", 1), entry("host", 2)]));
    batcher.add(push([entry("guest/web2", 3), entry("host", 4)]));
    batcher.flush();
    expect(published[0]?.entries).toEqual(["guest/web1 1", "guest/web2 3", "host 4"]);
  });

  it("splits a batch into as many messages as needed, under the newest configuration", () => {
    const { hold: batcher, published } = batcherWithLog();
    const many = Array.from({ length: entriesPerMessage }, (_, index) => entry(`guest/g${index}`, index));
    batcher.add(push(many));
    batcher.add(push([entry("host", 100)]));
    batcher.add(push([entry("guest/g0", 101)], 2));
    expect(published).toEqual([]);
    batcher.flush();
    expect(published.map(({ cfg, entries }) => [cfg, entries.length])).toEqual([
      [2, entriesPerMessage],
      [2, 1],
    ]);
    expect(published[1]?.entries).toEqual(["guest/g0 101"]);
  });

  it("lengthens the delay while timers fire late, and restores it once they are on time", () => {
    let nowMs = 0;
    const publish = vi.fn();
    const batcher = new GossipBatcher(
      publish,
      timer(() => nowMs),
    );
    /** Queues a push whose timer fires `byMs` late. @returns the delay, excluding the lateness */
    const delayMs = (byMs: number) => {
      publish.mockClear();
      batcher.add(push([entry("host", 1)]));
      for (let ms = 1; ; ms += 1) {
        nowMs += 1;
        if (vi.getTimerCount() === 0) throw new Error("no timer is pending");
        // The clock is ahead by the lateness only while the timer fires.
        nowMs += byMs;
        vi.advanceTimersByTime(1);
        nowMs -= byMs;
        if (publish.mock.calls.length > 0) return ms;
      }
    };
    expect(delayMs(0)).toBe(gossipDelayMs);
    expect(delayMs(20)).toBe(gossipDelayMs);
    expect(delayMs(60)).toBe(gossipDelayMs);
    expect(delayMs(700)).toBe(600);
    expect(delayMs(0)).toBe(gossipDelayMaxMs);
    const recovering = Array.from({ length: 9 }, () => delayMs(0));
    expect(recovering.slice(0, 3)).toEqual([1_000, 500, 250]);
    expect(recovering.at(-1)).toBe(gossipDelayMs);
  });

  it("flushes with other messages on an idle host, but not on an overloaded one", () => {
    let nowMs = 0;
    const publish = vi.fn();
    const batcher = new GossipBatcher(
      publish,
      timer(() => nowMs),
    );
    batcher.add(push([entry("host", 1)]));
    batcher.flushUnlessOverloaded();
    expect(publish).toHaveBeenCalledTimes(1);
    batcher.add(push([entry("host", 2)]));
    nowMs += 1_000;
    vi.advanceTimersByTime(gossipDelayMs);
    expect(publish).toHaveBeenCalledTimes(2);
    batcher.add(push([entry("host", 3)]));
    batcher.flushUnlessOverloaded();
    expect(publish).toHaveBeenCalledTimes(2);
    batcher.flush();
  });

  it("triples the maximum delay on an overloaded host in a fleet of thirty", () => {
    let nowMs = 0;
    const publish = vi.fn();
    const batcher = new GossipBatcher(
      publish,
      timer(() => nowMs),
      () => 30,
    );
    batcher.add(push([entry("host", 1)]));
    nowMs += 1_000;
    vi.advanceTimersByTime(gossipDelayMs);
    batcher.add(push([entry("host", 2)]));
    vi.advanceTimersByTime(3 * gossipDelayMaxMs - 1);
    expect(publish).toHaveBeenCalledTimes(1);
    vi.advanceTimersByTime(1);
    expect(publish).toHaveBeenCalledTimes(2);
  });

  it("keeps lengthening the delay in a large fleet while timers stay late, and resets it after an idle period", () => {
    let [nowMs, fire] = [0, () => {}];
    const waits: number[] = [];
    const after = (ms: number, work: () => void) => {
      waits.push(ms);
      nowMs += ms + 30;
      fire = work;
      return () => {};
    };
    const batcher = new GossipBatcher(vi.fn(), { nowMs: () => nowMs, after }, () => 30);
    for (const quietMs of [0, 0, 0, 0, 0, 31_000]) {
      nowMs += quietMs;
      batcher.add(push([entry("host", 1)]));
      fire();
    }
    expect(waits).toEqual([20, 900, 1_800, 3_600, 6_000, 20]);
  });

  it("publishes nothing when nothing is queued", () => {
    const { hold: batcher, published } = batcherWithLog();
    batcher.flush();
    vi.advanceTimersByTime(10 * gossipDelayMs);
    expect(published).toEqual([]);
  });
});
