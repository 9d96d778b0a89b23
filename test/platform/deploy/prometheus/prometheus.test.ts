import { describe, expect, it } from "vitest";
import { alertRules } from "./alert-rules.ts";
import { dashboard, expressions, metricsText, rulesFile } from "./monitoring-files.ts";

describe("the alert rules", () => {
  it("match the rules generated from the table of findings", async () => {
    await expect(alertRules()).toMatchFileSnapshot(rulesFile);
  });
});

describe("the dashboard", () => {
  it("queries only metrics that the agent exports", async () => {
    const text = await metricsText();
    const exported = new Set([...text.matchAll(/^# TYPE (\S+)/gm)].map(([, name]) => name));
    const named = new Set(expressions.join(" ").match(/berth_[a-z_]+/g));
    expect([...named].filter((name) => !exported.has(name))).toEqual([]);
    expect(named.size).toBeGreaterThan(10);
    expect(dashboard.uid).toBe("berth-fleet");
  });
});
