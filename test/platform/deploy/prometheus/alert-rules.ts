/** Generates the alert rules in `deploy/prometheus` from the table of findings. */

import type { FindingRule } from "@berth/agent/status/findings/finding";
import { type FindingCode, findingRules, manualSection } from "@berth/agent/status/findings/findings";

const head = `# Berth's alert rules, generated from the findings of \`berth status\`. List this file under "rule_files" in Prometheus.
# A fleet-wide finding raises one alert, however many hosts report it.
`;

export function alertName(code: string): string {
  const words = code.toLowerCase().split("_");
  return `Berth${words.map((word) => word.charAt(0).toUpperCase() + word.slice(1)).join("")}`;
}

export function alertRules(): string {
  const rules = Object.entries<FindingRule>(findingRules).flatMap(([code, rule]) => ruleOf(code as FindingCode, rule));
  return `${head}groups:\n  - name: berth\n    rules:\n${[...rules, failoverLost, agentGone].map(ruleText).join("")}`;
}

interface AlertRule {
  readonly alert: string;
  readonly expr: string;
  readonly for: string;
  readonly severity: "critical" | "warning";
  readonly summary: string;
  readonly description: string;
  readonly runbook: string;
}

function ruleText({ alert, expr, for: after, severity, summary, description, runbook }: AlertRule): string {
  const lines = [
    `- alert: ${alert}`,
    `  expr: ${quoted(expr)}`,
    `  for: ${after}`,
    `  labels: { severity: ${severity} }`,
    "  annotations:",
    `    summary: ${quoted(summary)}`,
    `    description: ${quoted(description)}`,
    `    runbook: ${quoted(runbook)}`,
  ];
  return lines.map((line) => `      ${line}\n`).join("");
}

function quoted(text: string): string {
  return text.includes('"') ? `'${text.replaceAll("'", "''")}'` : `"${text}"`;
}

function ruleOf(code: FindingCode, { level, title, whatToDo, alert }: FindingRule): AlertRule[] {
  if (alert === undefined) return [];
  // Findings at level `itself` are resolved by the fleet and raise no alert.
  const series = `berth_finding{code="${code}",level!="itself"}`;
  const where = alert.of === "fleet" ? "fleet {{ $labels.fleet }}" : "{{ $labels.instance }}";
  return [
    {
      alert: alertName(code),
      expr: alert.of === "fleet" ? `max by (fleet) (${series}) > 0` : `${series} > 0`,
      for: alert.after,
      severity: level === "now" ? "critical" : "warning",
      summary: `${title} (${where})`,
      description: `${whatToDo} \`berth status\` has the details.`,
      runbook: manualSection(code),
    },
  ];
}

const survives = "berth_guest_survives_host";

/** A guest that could never fail over is restricted to its host on purpose, or has a finding of its own. */
const failoverLost: AlertRule = {
  alert: "BerthFailoverLost",
  expr: `count by (job) (max by (job, uuid) (${survives}) == 0 and max by (job, uuid) (max_over_time(${survives}[7d])) == 1)`,
  for: "2h",
  severity: "warning",
  summary: "Guests that would no longer survive their host ({{ $value }} in job {{ $labels.job }})",
  description: "Run `berth plan --without HOST` for their hosts, which says what prevents each failover.",
  runbook: manualSection("NO_FAILOVER"),
};

const agentGone: AlertRule = {
  alert: "BerthAgentGone",
  expr: 'up{job="berth"} == 0',
  for: "5m",
  severity: "warning",
  summary: "Agent not responding ({{ $labels.instance }})",
  description: "Run `systemctl status berth-agent` on the host. If the host is down, its guests fail over.",
  runbook: manualSection("HOST_SILENT"),
};
