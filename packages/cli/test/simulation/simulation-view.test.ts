import type { AgentReport, SimulationStatus, TimelineEntry } from "@berth/sandbox/simulation-status";
import { describe, expect, it } from "vitest";
import { painter } from "../../src/output/color.ts";
import { incidentRows, renderIncidents } from "../../src/simulation/incident-report.ts";
import { renderSimulation } from "../../src/simulation/simulation-view.ts";

const paint = painter(false);
const report = (more: Partial<AgentReport> = {}): AgentReport => ({
  ageMs: 100,
  leaseRemainingMs: 1_840,
  voter: true,
  hears: ["h1", "h2", "h3"],
  degraded: ["no watchdog device"],
  promised: ["web1", "web2"],
  wanted: [],
  ...more,
});

const story: readonly TimelineEntry[] = [
  { atMs: 500, who: "h1", text: "web1 runs here now", weight: "effect" },
  { atMs: 1_000, who: "you", text: "power cut on h2", weight: "cause" },
  { atMs: 1_070, who: "h2", text: "web2 stopped by the power cut", weight: "effect" },
  { atMs: 4_000, who: "h3", text: "h2 fenced (incarnation 1): requested by h3 [HOST_FENCED]", weight: "detail" },
  { atMs: 4_400, who: "h3", text: "web2 runs here now", weight: "effect" },
];

const status: SimulationStatus = {
  upMs: 65_000,
  profile: "fast",
  folder: "/tmp/x",
  story,
  hosts: [
    { name: "h1", powered: true, agent: "running", deadMan: "running", said: report({ hears: ["h3"] }) },
    { name: "h2", powered: false, agent: "off", deadMan: "off" },
    {
      name: "h3",
      powered: true,
      agent: "frozen",
      deadMan: "running",
      said: report({ ageMs: 7_000, leaseRemainingMs: 0 }),
    },
    {
      name: "h4",
      powered: true,
      agent: "ended",
      deadMan: "running",
      said: report({ voter: false, hears: [], degraded: [] }),
    },
  ],
  guests: [
    { name: "web1", wanted: true, states: { h1: "running", h2: "off", h3: "paused", h4: "undefined-there" } },
    { name: "web2", wanted: true, states: { h1: "undefined-there", h2: "undefined-there", h3: "off", h4: "running" } },
  ],
  cuts: [
    { from: "h1", to: "h4" },
    { from: "h3", to: "h4" },
    { from: "h4", to: "h3" },
  ],
  overlap: { totalMs: 0, intervals: 3 },
};

describe("the view of a simulation", () => {
  it("shows the grid of hosts and guests, leases, reachability, cuts and the overlap", () => {
    expect(renderSimulation(status, { paint, timelineLines: 2, columns: 80, degraded: true })).toBe(
      `berth sim   4 hosts   profile fast   up 1m5s   overlap 0 ms (3 runs compared)

HOST  AGENT     DEAD-MAN  LEASE  HEARS      web1      web2
h1*   running   running   1.8s   h3         ● runs
h2    no power  no power  -      -
h3*   frozen    running   none   silent 7s  ‖ paused  · off
h4    ended     running   1.8s   none                 ● runs

cut: h1 -x> h4, h3 x h4
degraded (h1 h3): no watchdog device

   +4.000s  h3    h2 fenced (incarnation 1): requested by h3 [HOST_FENCED]
   +4.400s  h3    web2 runs here now
`,
    );
  });

  it("lists each host's guests in one column if separate columns do not fit", () => {
    const rendered = renderSimulation(status, { paint, timelineLines: 0, columns: 61, degraded: false });
    expect(rendered.split("\n").slice(2, 7)).toEqual([
      "HOST  AGENT     DEAD-MAN  LEASE  HEARS      GUESTS",
      "h1*   running   running   1.8s   h3         1 run, 0 paused:…",
      "h2    no power  no power  -      -          0 run, 0 paused:",
      "h3*   frozen    running   none   silent 7s  0 run, 1 paused:…",
      "h4    ended     running   1.8s   none       1 run, 0 paused:…",
    ]);
  });

  it("highlights an overlap with its guest and hosts", () => {
    const worst = { guest: "web1", hosts: ["h1", "h3"], durationMs: 12.3 } as const;
    const rendered = renderSimulation(
      { ...status, overlap: { totalMs: 12.3, intervals: 3, worst } },
      { paint, timelineLines: 0, columns: 60, degraded: false },
    );
    expect(rendered.split("\n")[0]).toContain("OVERLAP 13 ms: web1 on h1 and h3");
    expect(rendered).not.toContain("degraded");
  });

  it("truncates timeline lines to the terminal's width and escapes control characters", () => {
    const evil = [{ atMs: 1, who: "h1", text: `\u001b[2J${"x".repeat(80)}`, weight: "alarm" }] as const;
    const rendered = renderSimulation(
      { ...status, story: evil },
      { paint, timelineLines: 1, columns: 40, degraded: false },
    );
    const line = rendered.trimEnd().split("\n").at(-1) ?? "";
    expect(line).toHaveLength(40);
    expect(line).toContain("\\x1b[2J");
  });
});

describe("the incident report", () => {
  it("pairs each effect with its cause and delay", () => {
    expect(incidentRows(story)).toEqual([
      { cause: "power cut on h2", host: "h2", effect: "web2 stopped by the power cut", afterMs: 70 },
      { cause: "power cut on h2", host: "h3", effect: "web2 runs here now", afterMs: 3_400 },
    ]);
    expect(renderIncidents(story, status.overlap, paint)).toBe(
      `EVENT            HOST  RESULT                         AFTER
power cut on h2  h2    web2 stopped by the power cut  0.07 s
                 h3    web2 runs here now             3.40 s
Time on two hosts at once: 0 ms, over 3 guest runs.
`,
    );
  });
});
