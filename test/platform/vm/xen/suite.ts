import { describe } from "vitest";

/** Declares tests that boot a Xen, which takes minutes. */
export function describeXen(title: string, tests: () => void): void {
  describe(title, { timeout: 1_800_000 }, tests);
}
