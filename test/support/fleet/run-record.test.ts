import { describe, expect, it } from "vitest";
import {
  eventLateness,
  executingOn,
  handOversOf,
  overlapMs,
  overlapsOf,
  pausesOf,
  presentOn,
  type RunRecord,
  type Span,
  timeToExactlyOne,
} from "./run-record.ts";

function span(host: string, fromMs: number, toMs: number, open = false, guest = "g1"): Span {
  return { host, guest, fromMs, toMs, ticks: 1, open };
}

function record(spans: readonly Span[], more: Partial<RunRecord> = {}): RunRecord {
  return { nowMs: 1_000, spans, processes: [], events: [], lagMaxMs: 0, ...more };
}

describe("analysis of a run record", () => {
  it("counts as overlap only the time in which two hosts executed the same guest", () => {
    const spans = [span("h1", 0, 100), span("h2", 90, 200), span("h2", 0, 200, false, "g2"), span("h1", 201, 300)];
    expect(overlapsOf(spans)).toEqual([{ guest: "g1", hosts: ["h1", "h2"], fromMs: 90, ms: 10 }]);
    expect(overlapMs(spans)).toBe(10);
    expect(overlapMs(spans, 95)).toBe(5);
    expect(overlapMs(spans, 101)).toBe(0);
    expect(overlapMs([span("h3", 0, 500), span("h1", 0, 100), span("h2", 50, 60)])).toBe(120);
  });

  it("reports an overlap of zero length", () => {
    expect(overlapsOf([span("h1", 0, 100), span("h2", 100, 200)])).toHaveLength(1);
  });

  it("measures a handover between hosts and a pause on one host", () => {
    const spans = [span("h1", 0, 100), span("h1", 400, 500), span("h2", 900, 1_000, true)];
    expect(handOversOf(spans)).toEqual([{ guest: "g1", from: "h1", to: "h2", lastMs: 500, firstMs: 900 }]);
    expect(pausesOf(spans)).toEqual([{ guest: "g1", host: "h1", ms: 300 }]);
    expect(pausesOf(spans, 450)).toEqual([]);
  });

  it.each<[string, readonly Span[], number | undefined]>([
    ["0 if it never stopped", [span("h1", 0, 990, true)], 0],
    ["until it resumed", [span("h1", 0, 200), span("h1", 500, 990, true)], 400],
    ["until it started on another host", [span("h1", 0, 120), span("h2", 700, 990, true)], 600],
    ["until the other copy stopped", [span("h1", 0, 990, true), span("h2", 50, 300)], 200],
    ["undefined while two copies execute", [span("h1", 0, 990, true), span("h2", 50, 990, true)], undefined],
    ["undefined while no copy executes", [span("h1", 0, 500)], undefined],
  ])("measures the time until exactly one copy keeps executing: %s", (_case, spans, expected) => {
    expect(timeToExactlyOne(record(spans), "g1", 100)).toBe(expected);
  });

  it("distinguishes an executing guest from one that only has a process", () => {
    const processes = [
      { host: "h1", guest: "g1", openMs: 0 },
      { host: "h2", guest: "g1", openMs: 10 },
      { host: "h3", guest: "g1", openMs: 10, closeMs: 20 },
    ];
    const seen = record([span("h1", 0, 100), span("h2", 0, 990, true)], { processes });
    expect(executingOn(seen, "g1")).toEqual(["h2"]);
    expect(presentOn(seen, "g1")).toEqual(["h1", "h2"]);
  });

  it("measures the delay between guest ticks and libvirt events", () => {
    const events = [
      { host: "h1", guest: "g1", event: "suspended", detail: "paused", atMs: 107 },
      { host: "h1", guest: "g1", event: "resumed", detail: "unpaused", atMs: 399 },
    ];
    const spans = [span("h1", 0, 100), span("h1", 400, 990, true)];
    expect(eventLateness(record(spans, { events }))).toEqual({ suspended: [7], resumed: [-1] });
  });
});
