import { type Profile, profiles } from "@berth/claims";
import { expect, test } from "vitest";
import type { LifecycleRecord, ProcessLife } from "../support/fleet/run-record.ts";
import { type HostCondition, outagesOf } from "./outages.ts";

const nowMs = 60_000;

interface Scenario {
  /** Intervals in which `g1` executed, by default on h1. An interval that ends at `nowMs` is still open. */
  readonly runs: readonly (readonly [fromMs: number, toMs: number, host?: string])[];
  readonly control?: Scenario["runs"];
  readonly processes?: readonly Omit<ProcessLife, "guest">[];
  readonly events?: readonly Omit<LifecycleRecord, "guest" | "host">[];
  readonly condition?: (atMs: number) => Partial<HostCondition>;
  /** A period without samples of the conditions. */
  readonly gap?: readonly [fromMs: number, toMs: number];
  readonly profile?: Profile;
  /** When the control guest's process ended. */
  readonly controlEndMs?: number;
  readonly expired?: readonly string[];
  readonly pinned?: readonly string[];
}

function causes({
  runs,
  control = [[0, nowMs]],
  processes,
  events = [],
  condition = () => ({}),
  gap = [0, 0],
  profile = profiles.lan,
  controlEndMs,
  expired = [],
  pinned = [],
}: Scenario) {
  const spansOf = (guest: string, each: Scenario["runs"]) =>
    each.map(([fromMs, toMs, host = "h1"]) => ({ guest, host, fromMs, toMs, ticks: 1, open: toMs === nowMs }));
  const record = {
    nowMs,
    lagMaxMs: 0,
    spans: [...spansOf("g1", runs), ...spansOf("ctl-h1", control)],
    processes: [
      ...(processes ?? [{ host: "h1", openMs: 0 }]).map((lifetime) => ({ ...lifetime, guest: "g1" })),
      ...(controlEndMs === undefined ? [] : [{ guest: "ctl-h1", host: "h1", openMs: 0, closeMs: controlEndMs }]),
    ],
    events: events.map((event) => ({ ...event, guest: "g1", host: "h1" })),
  };
  const conditions = Array.from({ length: nowMs / 50 }, (_, index) => index * 50)
    .filter((atMs) => atMs < gap[0] || atMs >= gap[1])
    .map((atMs) => {
      return { atMs, host: "h1", hasQuorum: true, faults: [], unwanted: [], ...condition(atMs) };
    });
  const outages = outagesOf({ record, conditions, sinceMs: 0, profile, fenced: [], expired, pinned });
  return outages.filter(({ what }) => what.startsWith("g1")).map(({ kind, cause }) => `${kind}: ${cause ?? "none"}`);
}

const partitioned = (fromMs: number, toMs: number) => (atMs: number) => ({ hasQuorum: atMs < fromMs || atMs > toMs });
const pausedUntil = (toMs: number): Scenario => ({
  runs: [
    [0, 13_500],
    [toMs, nowMs],
  ],
  events: [{ event: "suspended", detail: "paused", atMs: 13_510 }],
});

test("excuses a pause only by a quorum loss that was long enough to expire the lease", () => {
  expect(causes({ ...pausedUntil(17_000), condition: partitioned(10_000, 16_000) })).toEqual(["pause: no quorum"]);
  expect(causes({ ...pausedUntil(17_000), condition: partitioned(10_000, 10_500) })).toEqual(["pause: none"]);
  expect(causes({ ...pausedUntil(17_000), condition: () => ({ faults: ["state disk"] }) })).toEqual(["pause: none"]);
});

test("excuses no pause of a pinned guest by a quorum loss", () => {
  const scenario = { ...pausedUntil(17_000), condition: partitioned(10_000, 16_000), pinned: ["g1"] };
  expect(causes(scenario)).toEqual(["pause: none"]);
});

test("neither hides nor invents a quorum loss when samples are missing", () => {
  const scenario: Scenario = { ...pausedUntil(17_000), gap: [12_000, 15_000] };
  expect(causes({ ...scenario, condition: partitioned(10_000, 16_000) })).toEqual(["pause: no quorum"]);
  expect(causes(scenario)).toEqual(["pause: none"]);
});

test("does not excuse a pause that continues after the quorum is back", () => {
  expect(causes({ ...pausedUntil(40_000), condition: partitioned(10_000, 16_000) })).toEqual(["pause: none"]);
});

test("excuses a stall that the control guest shares, but not a longer stall or a suspend", () => {
  const control = pausedUntil(17_000).runs;
  expect(causes({ ...pausedUntil(17_000), control, events: [] })).toEqual(["pause: the control guest paused too"]);
  expect(causes({ ...pausedUntil(25_000), control, events: [] })).toEqual(["pause: none"]);
  expect(causes({ ...pausedUntil(17_000), control })).toEqual(["pause: none"]);
});

test("treats a stall as shared even if the control guest ticks briefly during it", () => {
  const runningUntil = (toMs: number): Scenario["runs"] => [
    [0, 13_500],
    [14_500, toMs],
    [17_000, nowMs],
  ];
  const stall = { ...pausedUntil(17_000), events: [] };
  expect(causes({ ...stall, control: runningUntil(14_540) })).toEqual(["pause: the control guest paused too"]);
  expect(causes({ ...stall, control: runningUntil(16_000) })).toEqual(["pause: none"]);
});

test("excuses a stall of one guest under load, unless it outlasts the load or Berth may have caused it", () => {
  const condition: Scenario["condition"] = (atMs) => ({ faults: atMs > 10_000 && atMs < 18_000 ? ["load"] : [] });
  const stall = { ...pausedUntil(15_000), events: [], condition };
  expect(causes(stall)).toEqual(["pause: stalled, not suspended"]);
  expect(causes({ ...stall, expired: ["h1"] })).toEqual(["pause: none"]);
  expect(causes({ ...stall, ...pausedUntil(15_000) })).toEqual(["pause: none"]);
  expect(causes({ ...stall, runs: pausedUntil(20_000).runs })).toEqual(["pause: none"]);
});

test("counts the wait of a destroyed guest for a hung mount as part of its termination", () => {
  const slowExit = (condition: Partial<HostCondition>) =>
    causes({
      runs: [[0, 10_000]],
      processes: [{ host: "h1", openMs: 0, closeMs: 16_000 }],
      condition: () => condition,
    });
  expect(slowExit({ unwanted: ["g1"], faults: ["mount"] })).toEqual([
    "pause: required by policy",
    "end: required by policy",
  ]);
  expect(slowExit({ unwanted: ["g1"] })).toEqual(["pause: none", "end: required by policy"]);
  expect(slowExit({ faults: ["mount"] })).toEqual(["pause: none", "end: none"]);
});

test("excuses a termination followed by a boot elsewhere only if policy required it", () => {
  const restarted: Scenario = {
    runs: [
      [0, 10_000],
      [12_000, nowMs, "h2"],
    ],
    processes: [
      { host: "h1", openMs: 0, closeMs: 10_010 },
      { host: "h2", openMs: 11_000 },
    ],
  };
  expect(causes(restarted)).toEqual(["end: none"]);
  expect(causes({ ...restarted, condition: () => ({ unwanted: ["g1"] }) })).toEqual(["end: required by policy"]);
});

test("does not excuse the termination of a migrated copy unless the handover was interrupted", () => {
  const dropped: Scenario = {
    runs: [[0, 10_000]],
    processes: [
      { host: "h1", openMs: 0, closeMs: 10_200 },
      { host: "h2", openMs: 8_000, closeMs: 18_000 },
    ],
    events: [{ event: "stopped", detail: "migrated", atMs: 10_210 }],
  };
  expect(causes(dropped)).toEqual(["end: migration", "end: none"]);
  expect(causes({ ...dropped, condition: partitioned(10_000, 17_000) })).toContain("end: interrupted handover");
});

test.each(["libvirtd", "load", "mount"] as const)(
  "excuses a kill on a slow host (%s) only after the host has waited for its lease",
  (part) => {
    const killedAt = (closeMs: number, faults: HostCondition["faults"] = [part]) =>
      causes({
        runs: [[0, 14_000]],
        processes: [{ host: "h1", openMs: 0, closeMs }],
        condition: (atMs) => ({ ...partitioned(10_000, 25_000)(atMs), faults }),
      }).at(-1);
    expect(killedAt(14_600)).toBe("end: none");
    expect(killedAt(19_500)).toBe("end: frozen with its locks");
    expect(killedAt(19_500, [])).toBe("end: none");
  },
);

test("accepts a reset only if the host has a watchdog device and its dead-man was out of action", () => {
  const reset: Scenario = {
    runs: [[0, 20_000]],
    processes: [{ host: "h1", openMs: 0, closeMs: 20_000 }],
    controlEndMs: 20_000,
  };
  const condition = (atMs: number): Partial<HostCondition> => ({ faults: atMs > 15_000 ? ["dead-man"] : [] });
  const profile = profiles["lan-watchdog"];
  expect(causes({ ...reset, profile, condition })).toEqual(["end: watchdog reset"]);
  expect(causes({ ...reset, profile })).toEqual(["end: none"]);
  expect(causes({ ...reset, condition })).toEqual(["end: none"]);
});
