/** The faults that have yet to be fixed. Each pattern matches `STEP: RULE: TEXT`. A run reports them, and goes on. */
const knownFailures: Readonly<Record<string, RegExp>> = {
  "The API accepts a disk that is smaller than its image.": /: lost data: vda .* lacks the writes 8191$/,
  "Status does not report the drain of another host that has no guests.": /: status: .* does not mention the drain/,
};

export function knownFailure(text: string): string | undefined {
  return Object.entries(knownFailures).find(([, pattern]) => pattern.test(text))?.[0];
}
