/** Says what a run has covered. */
import { conditionsOn } from "./oracle/model.ts";
import type { Result } from "./run.ts";
import { stepKinds } from "./steps/all-steps.ts";
import { commandsOf } from "./steps/step.ts";

export function summary(results: readonly Result[]): string[] {
  const conditions = [...new Set(results.flatMap(({ layout }) => conditionsOn(layout.storage)))];
  const performed = results.flatMap((result) => result.performed);
  const commands = performed.filter(({ step }) => commandsOf(step.kind).length > 0);
  const refused = commands.filter(({ outcome }) => outcome === "refused").length;
  const failures = results.flatMap((result) => result.failures);
  const names = [...new Set(stepKinds.flatMap(commandsOf))].sort();
  const gaps = names.map((name) => {
    const drawn = commands.filter(({ step }) => commandsOf(step.kind).includes(name));
    const missing = conditions.filter((condition) => !drawn.some((each) => each.conditions.includes(condition)));
    return { name, times: drawn.length, missing };
  });
  return [
    `${gaps.flatMap(({ missing }) => missing).length} of ${names.length * conditions.length} pairs of command and condition were never drawn:`,
    ...gaps.map(({ name, times, missing }) => `  ${name} (${times} times): ${missing.join(", ") || "none"}`),
    `Steps under each condition: ${conditions.map((name) => `${name} ${performed.filter((each) => each.conditions.includes(name)).length}`).join(", ")}.`,
    `${refused} of ${commands.length} commands were refused (${Math.round((100 * refused) / (commands.length || 1))}%).`,
    `${performed.filter(({ step }) => step.kind.handlesData).length} steps were to copy, switch or delete data, and ${results.reduce((sum, { restores }) => sum + restores, 0)} restores have given a guest its disks.`,
    ...new Set(failures.flatMap(({ known }) => (known ? `Known failure: ${known}` : []))),
    `${performed.length} steps in ${results.length} sequences had ${failures.filter(({ known }) => !known).length} new failures.`,
  ];
}
