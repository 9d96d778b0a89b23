import { expect, test } from "vitest";
import type { RunRecord } from "../support/fleet/run-record.ts";
import { costOf, costText, isWithin } from "./availability-cost.ts";

const nowMs = 10_000;
const onH1 = { host: "h1", guest: "g" };
const span = (fromMs: number, toMs: number, host = "h1") => ({
  ...onH1,
  host,
  fromMs,
  toMs,
  ticks: 1,
  open: toMs === nowMs,
});
const shortGap = [span(0, 2_000), span(2_300, nowMs)];

test.each<[string, boolean, Partial<RunRecord>]>([
  ["nothing", true, { spans: shortGap }],
  ["pause, 0.3 s", true, { spans: shortGap, events: [{ ...onH1, event: "suspended", detail: "", atMs: 2_000 }] }],
  ["pause, 3.0 s", true, { spans: [span(0, 2_000), span(5_000, nowMs)] }],
  ["reboot, 0.3 s", false, { spans: shortGap, processes: [{ ...onH1, openMs: 0, closeMs: 2_000 }] }],
  ["stays off, 8.0 s", false, { spans: [span(0, 2_000)] }],
  ["nothing; runs twice for 1.0 s", false, { spans: [span(0, nowMs), span(2_000, 3_000, "h2")] }],
])("reports the cost '%s', and whether it is at most a pause (%s)", (text, isMet, record) => {
  const cost = costOf({ nowMs, spans: [], processes: [], events: [], lagMaxMs: 0, ...record }, "g", 1_000);
  expect([costText(cost), isWithin(cost, "pause")]).toEqual([text, isMet]);
});
