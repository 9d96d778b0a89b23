/** The faults that have yet to be fixed. Each pattern matches `STEP: RULE: TEXT`. A run reports them, and goes on. */
const knownFailures: Readonly<Record<string, RegExp>> = {};

export function knownFailure(text: string): string | undefined {
  return Object.entries(knownFailures).find(([, pattern]) => pattern.test(text))?.[0];
}
