import { describe, expect, it } from "vitest";
import { overlapMs } from "../../support/fleet/run-record.ts";
import { type LifecycleEvent, spansOf } from "./node-recorder.ts";

const eventsOn = (host: string, ...events: readonly [event: string, atMs: number][]): LifecycleEvent[] =>
  events.map(([event, atMs]) => ({ host, guest: "web1", event, atMs }));

describe("execution spans from lifecycle events", () => {
  it("does not count a guest that started paused until it is resumed", () => {
    const spans = spansOf(eventsOn("h1", ["Started", 10], ["Suspended", 11], ["Resumed", 50], ["Stopped", 80]), 100);
    expect(spans).toMatchObject([{ host: "h1", guest: "web1", fromMs: 50, toMs: 80, open: false }]);
  });

  it("keeps a span open from a start if no later event ends it", () => {
    expect(spansOf(eventsOn("h1", ["Started", 10]), 100)).toMatchObject([{ fromMs: 10, toMs: 100, open: true }]);
  });

  it("ends the span of a started guest when it is suspended later", () => {
    expect(spansOf(eventsOn("h1", ["Started", 0], ["Suspended", 40]), 100)).toMatchObject([{ fromMs: 0, toMs: 40 }]);
  });

  it("ignores events that do not affect execution", () => {
    const spans = spansOf(eventsOn("h1", ["Resumed", 10], ["Defined", 20], ["Stopped", 80]), 100);
    expect(spans).toMatchObject([{ fromMs: 10, toMs: 80 }]);
  });

  it("measures the overlap of two copies, and finds none in a handover", () => {
    const running = eventsOn("h1", ["Resumed", 0], ["Suspended", 40]);
    expect(overlapMs(spansOf([...running, ...eventsOn("h2", ["Resumed", 30], ["Stopped", 90])], 100))).toBe(10);
    expect(overlapMs(spansOf([...running, ...eventsOn("h2", ["Resumed", 41])], 100))).toBe(0);
  });
});
