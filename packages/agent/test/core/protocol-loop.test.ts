import type { Action, DurableRecord, Host, HostEvent, Message, Ready, StartEvent } from "@berth/claims";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { type LoopDependencies, ProtocolLoop } from "../../src/core/protocol-loop.ts";
import { hostContext } from "./host-context.ts";

const record = (guest: string): DurableRecord => ({ kind: "adopting", guest, value: true });
const message = (life: number) => ({ kind: "prepare", life }) as unknown as Message;
const action = (guest: string): Action => ({ id: 1, guest, kind: "destroy", why: "test" });
const feed = { bootId: "b", deadline: { bootMs: 0, monoMs: 0 }, killMs: 1, stopMs: 1, pollMs: 1, guests: [] };
const nothing: Ready = { persist: [], send: [], act: [], notes: [] };

/** Creates a loop over a fake state machine that returns one prepared batch per event, with a log of all effects. */
function loopOver(batches: readonly Partial<Ready>[], change: Partial<LoopDependencies> = {}, renewMs = 1_000) {
  const done: string[] = [];
  const events: HostEvent[] = [];
  const failures: unknown[] = [];
  const writes: PromiseWithResolvers<void>[] = [];
  const rest = [...batches];
  const machine = {
    step: (event: HostEvent) => void events.push(event),
    takeReady: () => ({ ...nothing, ...rest.shift() }),
    summary: () => ({ config: { profile: { renewMs } } }),
  } as unknown as Host;
  const bus = hostContext().events;
  bus.on("action", ({ kind, guest }) => done.push(`${kind} ${guest}`));
  bus.on("persisted", (records) => done.push(`stored ${records.length}`));
  bus.on("fatal", (error) => failures.push(error));
  const loop = new ProtocolLoop({
    machine,
    clock: { now: () => ({ bootMs: 0, monoMs: 0 }) },
    store: {
      put: (records) => {
        const write = Promise.withResolvers<void>();
        writes.push(write);
        done.push(`write ${records.length}`);
        return write.promise;
      },
    },
    link: { writeFeed: () => void done.push("feed") },
    extender: { send: () => {}, takeReports: () => [], stop: async () => {} },
    network: {
      self: "h1",
      liveness: () => [],
      send: (to) => {
        done.push(`send ${to}`);
        return { kind: "queued" };
      },
      broadcast: () => {
        done.push("broadcast");
        return { kind: "queued" };
      },
    },
    ...change,
    events: bus,
  });
  return { loop, done, events, failures, writes };
}

const settled = () => new Promise((resolve) => setImmediate(resolve));

describe("the protocol loop", () => {
  test("executes a batch in order: disk, dead-man, messages, actions", async () => {
    const batch = { persist: [record("a")], feed, send: [{ to: "h2", message: message(1) }], act: [action("a")] };
    const { loop, done, writes } = loopOver([batch]);
    loop.handle({ kind: "wake" });
    expect(done).toEqual(["write 1"]);
    writes[0]?.resolve();
    await settled();
    expect(done).toEqual(["write 1", "stored 1", "feed", "send h2", "destroy a"]);
    await loop.freeze();
  });

  test("delays a later batch until the earlier one is durable, but submits both writes immediately", async () => {
    const { loop, done, writes } = loopOver([
      { persist: [record("a")], send: [{ to: "h2", message: message(1) }] },
      { persist: [record("b")], send: [{ to: "h3", message: message(1) }] },
      { send: [{ to: "*", message: message(1) }] },
    ]);
    for (let event = 0; event < 3; event += 1) loop.handle({ kind: "wake" });
    expect(done).toEqual(["write 1", "write 1"]);
    writes[1]?.resolve();
    await settled();
    expect(done).toEqual(["write 1", "write 1"]);
    writes[0]?.resolve();
    await settled();
    expect(done.slice(2)).toEqual(["stored 1", "send h2", "stored 1", "send h3", "broadcast"]);
    await loop.freeze();
  });

  test("sends votes ahead of batched gossip, and flushes the gossip when frozen", async () => {
    const push = { kind: "gossip-push", entries: [{ origin: "h1", key: "host" }] } as unknown as Message;
    const { loop, done } = loopOver([
      { send: [{ to: "*", message: push }] },
      { send: [{ to: "h2", message: message(1) }] },
    ]);
    loop.handle({ kind: "wake" });
    loop.handle({ kind: "wake" });
    expect(done).toEqual(["send h2"]);
    await loop.freeze();
    expect(done).toEqual(["send h2", "broadcast"]);
  });

  test("wakes the state machine at wall-clock multiples of the renewal interval, and sends gossip with the other messages", () => {
    vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout", "Date", "performance"] });
    onTestFinished(() => void vi.useRealTimers());
    vi.setSystemTime(1_000_300);
    const push = { kind: "gossip-push", entries: [{ origin: "h1", key: "host" }] } as unknown as Message;
    const { loop, done, events } = loopOver([
      {},
      {
        send: [
          { to: "*", message: push },
          { to: "h2", message: message(1) },
        ],
      },
    ]);
    loop.start({ kind: "start" } as unknown as StartEvent);
    vi.advanceTimersByTime(699);
    expect(events).toHaveLength(1);
    vi.advanceTimersByTime(1);
    expect(events[1]).toEqual({ kind: "wake", aheadMs: 900 });
    expect(done).toEqual(["send h2", "broadcast"]);
    vi.advanceTimersByTime(2_000);
    expect(events).toHaveLength(4);
    void loop.freeze();
    vi.advanceTimersByTime(2_000);
    expect(events).toHaveLength(4);
  });

  test("stops after a failed write, and executes nothing of that batch or later ones", async () => {
    const { loop, done, events, failures, writes } = loopOver([
      { persist: [record("a")], feed, send: [{ to: "h2", message: message(1) }], act: [action("a")] },
      { send: [{ to: "*", message: message(1) }] },
    ]);
    loop.handle({ kind: "wake" });
    loop.handle({ kind: "wake" });
    writes[0]?.reject(new Error("disk full"));
    await settled();
    expect(done).toEqual(["write 1"]);
    expect(failures).toMatchObject([{ message: "disk full" }]);
    loop.handle({ kind: "wake" });
    expect(events).toHaveLength(2);
  });

  test("stops if a clock is unusable", () => {
    const unusable = new Error("a clock went backwards");
    const clock = {
      now: () => {
        throw unusable;
      },
    };
    const { loop, events, failures } = loopOver([], { clock });
    loop.handle({ kind: "wake" });
    expect(failures).toEqual([unusable]);
    expect(events).toEqual([]);
  });

  test("delivers a message to this host itself in a later event loop iteration", async () => {
    const { loop, done, events } = loopOver([
      {
        send: [
          { to: "h1", message: message(7) },
          { to: "h2", message: message(7) },
        ],
      },
    ]);
    loop.handle({ kind: "wake" });
    expect(done).toEqual(["send h2"]);
    await settled();
    expect(events[1]).toEqual({ kind: "message", from: "h1", message: message(7) });
    await loop.freeze();
  });

  test("when frozen, accepts no more events and waits for the write in progress", async () => {
    const { loop, done, events, writes } = loopOver([
      { persist: [record("a")], send: [{ to: "h2", message: message(1) }] },
    ]);
    loop.handle({ kind: "wake" });
    let isFrozen = false;
    const freezing = loop.freeze().then(() => {
      isFrozen = true;
    });
    loop.handle({ kind: "wake" });
    await settled();
    expect(isFrozen).toBe(false);
    writes[0]?.resolve();
    await freezing;
    expect(done).not.toContain("send h2");
    expect(events).toHaveLength(1);
  });
});
