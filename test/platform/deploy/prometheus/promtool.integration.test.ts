import { spawnSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, it } from "vitest";
import { testDirectory } from "../../../support/test-directory.ts";
import { expressions, metricsText, rulesFile } from "./monitoring-files.ts";
import { findPromtool } from "./promtool.ts";

const promtool = findPromtool();

function check(args: readonly string[], input = ""): string {
  const { status, stdout, stderr } = spawnSync(promtool, args, { input, encoding: "utf8" });
  return status === 0 ? "" : `${stdout}${stderr}`;
}

describe("promtool", () => {
  it("accepts the alert rules and the agent's metrics", async () => {
    expect(check(["check", "rules", rulesFile])).toBe("");
    expect(check(["check", "metrics"], await metricsText())).toBe("");
  });

  it("fires one alert when several hosts report a guest that runs nowhere, and none while the fleet is recovering it", () => {
    const directory = testDirectory();
    const file = join(directory, "alerts.yaml");
    writeFileSync(file, JSON.stringify(outage));
    expect(check(["test", "rules", file])).toBe("");
  });

  it("fires for a guest that has lost its failover for two hours, whatever the cause, but not for one that never had any", () => {
    const file = join(testDirectory(), "alerts.yaml");
    writeFileSync(file, JSON.stringify(lostFailover));
    expect(check(["test", "rules", file])).toBe("");
  });

  it("accepts the dashboard's expressions", () => {
    const directory = testDirectory();
    const file = join(directory, "rules.yaml");
    const rules = expressions.map((expr, index) => ({
      record: `panel:${index}`,
      expr: expr.replaceAll("$__rate_interval", "5m"),
    }));
    writeFileSync(file, JSON.stringify({ groups: [{ name: "panels", rules }] }));
    expect(check(["check", "rules", file])).toBe("");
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
      summary: `Guests not running on any host (fleet ${fleet})`,
      description:
        "Run `berth explain guest/NAME` to see why each host does not start the guest. `berth status` has the details.",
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

const survives = (uuid: string, instance: string, cause: string, values: string) => ({
  series: `berth_guest_survives_host{job="berth",instance="${instance}",uuid="${uuid}",cause="${cause}"}`,
  values,
});
const oneLost = {
  exp_labels: { severity: "warning", job: "berth" },
  exp_annotations: {
    summary: "Guests that would no longer survive their host (1 in job berth)",
    description: "Run `berth plan --without HOST` for their hosts, which says what prevents each failover.",
    runbook: "docs/troubleshooting.md#no_failover",
  },
};
const lostFailover = {
  rule_files: [rulesFile],
  tests: [
    {
      interval: "1m",
      input_series: [
        survives("local", "h1", "hosts", "0x200"),
        survives("moved", "h1", "", "1x10 stale"),
        survives("moved", "h2", "hosts", "_x10 0x60 stale"),
        survives("moved", "h2", "hold", "_x70 0x130"),
      ],
      alert_rule_test: [
        { eval_time: "2h", alertname: "BerthFailoverLost", exp_alerts: [] },
        { eval_time: "2h20m", alertname: "BerthFailoverLost", exp_alerts: [oneLost] },
      ],
    },
  ],
};
