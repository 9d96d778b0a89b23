import { describe } from "vitest";

export function describeXen(title: string, tests: () => void): void {
  describe(title, { timeout: 1_800_000 }, tests);
}
