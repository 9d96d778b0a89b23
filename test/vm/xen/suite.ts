import { describe, test } from "vitest";

/** Declares tests that boot a Xen where they are asked for; else one that says how to ask. */
export function describeXen(title: string, tests: () => void): void {
  if (process.env.BERTH_VM === "yes") describe(title, { timeout: 1_800_000 }, tests);
  else test(title, ({ skip }) => skip("whole machines take minutes: npm run xen"));
}
