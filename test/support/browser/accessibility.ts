import axe from "axe-core";
import type { Browser } from "./browser.ts";

/** The faults that axe-core rates as serious or critical. @param frameUrl part of the address of a frame to check */
export async function seriousFaults(browser: Browser, frameUrl = ""): Promise<string[]> {
  const { violations } = await browser.value<axe.AxeResults>(
    `${axe.source}; axe.run({ preload: false, resultTypes: ["violations"] })`,
    await browser.contextOf(frameUrl),
  );
  return violations
    .filter(({ impact }) => impact === "serious" || impact === "critical")
    .map(({ id, nodes: [first] }) => `${id}: ${first?.html} ${first?.failureSummary}`);
}
