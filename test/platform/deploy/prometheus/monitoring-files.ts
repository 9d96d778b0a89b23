import { readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { createAgentMetrics } from "@berth/agent/api/agent-metrics";
import { fakeAgent } from "../../../support/fake-agent.ts";
import { buildSnapshot } from "../../../support/snapshot-builder.ts";

export const rulesFile = fileURLToPath(new URL("../../../../deploy/prometheus/berth-alerts.yaml", import.meta.url));
const dashboardFile = fileURLToPath(new URL("../../../../deploy/grafana/berth.json", import.meta.url));

export async function metricsText(): Promise<string> {
  const fleetState = { hosts: ["h1", "h2", "h3"], guests: { web1: "h1", db1: null }, silent: { h3: 300 } };
  return await createAgentMetrics(fakeAgent(() => buildSnapshot(fleetState))).text();
}

interface Panel {
  readonly title: string;
  readonly targets?: readonly { readonly expr: string }[];
}

export const dashboard = JSON.parse(readFileSync(dashboardFile, "utf8")) as { panels: Panel[]; uid: string };
export const expressions = dashboard.panels.flatMap(({ targets = [] }) => targets.map(({ expr }) => expr));
