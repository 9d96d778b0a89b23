import { describe } from "vitest";

/** Declares a suite with a timeout that allows for booting Xen, which takes minutes. */
export function describeXen(title: string, tests: () => void): void {
  describe(title, { timeout: 1_800_000 }, tests);
}
