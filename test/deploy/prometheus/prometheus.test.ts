/** What `deploy` has for Prometheus and Grafana, checked by Prometheus's own tool where it is installed. */
import { spawnSync } from "node:child_process";
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { createAgentMetrics } from "@berth/agent/api/agent-metrics";
import { beforeEach, describe, expect, it, onTestFinished } from "vitest";
import { fleetMoment } from "../../../packages/agent/test/api/fleet-moment.ts";
import { shownAgent } from "../../../packages/agent/test/api/shown-agent.ts";
import { alertRules } from "./alert-rules.ts";
import { findPromtool } from "./promtool.ts";

const promtool = findPromtool();
const rulesFile = fileURLToPath(new URL("../../../deploy/prometheus/berth-alerts.yaml", import.meta.url));
const dashboardFile = fileURLToPath(new URL("../../../deploy/grafana/berth.json", import.meta.url));

function check(args: readonly string[], input = ""): string {
  const { status, stdout, stderr } = spawnSync(promtool, args, { input, encoding: "utf8" });
  return status === 0 ? "" : `${stdout}${stderr}`;
}

async function metricsText(): Promise<string> {
  const moment = { hosts: ["h1", "h2", "h3"], guests: { web1: "h1", db1: null }, silent: { h3: 300 } };
  return await createAgentMetrics(shownAgent(() => fleetMoment(moment))).text();
}

describe("the alert rules", () => {
  it("are those of the table of findings", async () => {
    await expect(alertRules()).toMatchFileSnapshot(rulesFile);
  });
});

describe("promtool", () => {
  beforeEach((context) => {
    if (!existsSync(promtool)) context.skip("promtool is not installed: npm run monitoring");
  });

  it("takes the alert rules, and the metrics that they read", async () => {
    expect(check(["check", "rules", rulesFile])).toBe("");
    expect(check(["check", "metrics"], await metricsText())).toBe("");
  });

  it("sees one alert for a guest that runs nowhere, whichever host tells it, and none while the fleet mends it", () => {
    const folder = mkdtempSync(join(tmpdir(), "berth-promtool-"));
    onTestFinished(() => rmSync(folder, { recursive: true }));
    const file = join(folder, "alerts.yaml");
    writeFileSync(file, JSON.stringify(outage));
    expect(check(["test", "rules", file])).toBe("");
  });
});

const nowhere = (instance: string, level: string) =>
  `berth_finding{fleet="shop",instance="${instance}",code="GUEST_NOWHERE",level="${level}"}`;
const alert = (time: string, fleets: readonly string[]) => ({
  eval_time: time,
  alertname: "BerthGuestNowhere",
  exp_alerts: fleets.map((fleet) => ({
    exp_labels: { severity: "critical", fleet },
    exp_annotations: {
      summary: `Promised to run, and running nowhere (fleet ${fleet})`,
      description: "`berth explain guest/NAME` says for each host what is in the way. `berth status` has the details.",
      runbook: "docs/troubleshooting.md#guest_nowhere",
    },
  })),
});
const outage = {
  rule_files: [rulesFile],
  tests: [
    {
      interval: "1m",
      input_series: [
        { series: nowhere("h1:7948", "itself"), values: "1x5 _x20" },
        { series: nowhere("h1:7948", "now"), values: "_x9 1x20" },
        { series: nowhere("h2:7948", "now"), values: "_x9 1x20" },
      ],
      alert_rule_test: [alert("5m", []), alert("15m", ["shop"])],
    },
  ],
};

interface Panel {
  readonly title: string;
  readonly targets?: readonly { readonly expr: string }[];
}

describe("the dashboard", () => {
  const { panels, uid } = JSON.parse(readFileSync(dashboardFile, "utf8")) as { panels: Panel[]; uid: string };
  const asked = panels.flatMap(({ targets = [] }) => targets.map(({ expr }) => expr));

  it("asks for metrics that an agent has, and for nothing else", async () => {
    const text = await metricsText();
    const there = new Set([...text.matchAll(/^# TYPE (\S+)/gm)].map(([, name]) => name));
    const named = new Set(asked.join(" ").match(/berth_[a-z_]+/g));
    expect([...named].filter((name) => !there.has(name))).toEqual([]);
    expect(named.size).toBeGreaterThan(10);
    expect(uid).toBe("berth-fleet");
  });

  it("has expressions that Prometheus understands", (context) => {
    if (!existsSync(promtool)) context.skip("promtool is not installed: apt-get install prometheus");
    const folder = mkdtempSync(join(tmpdir(), "berth-promtool-"));
    onTestFinished(() => rmSync(folder, { recursive: true }));
    const file = join(folder, "rules.yaml");
    const rules = asked.map((expr, index) => ({
      record: `panel:${index}`,
      expr: expr.replaceAll("$__rate_interval", "5m"),
    }));
    writeFileSync(file, JSON.stringify({ groups: [{ name: "panels", rules }] }));
    expect(check(["check", "rules", file])).toBe("");
  });
});
