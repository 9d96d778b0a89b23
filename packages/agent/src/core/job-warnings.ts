/**
 * Recognizes what stored events and stored jobs state without a code or field. No other file may
 * branch on Berth's own wording. These texts are formats: do not update them when a message is reworded.
 */

export function legacyClaimEpoch(claimedText: string): number | undefined {
  const epoch = / claimed, epoch (\d+)$/.exec(claimedText)?.[1];
  return epoch === undefined ? undefined : Number(epoch);
}

export function legacyJobCommand(jobText: string): string | undefined {
  return /\bjob \w+, `berth (.*?)`/.exec(jobText)?.[1];
}

const warningPrefix = "warning: ";

/** Released jobs store and send their log as plain sentences, so this prefix remains the format of a warning there. */
export function encodeWarning(sentence: string): string {
  return isWarning(sentence) ? sentence : `${warningPrefix}${sentence}`;
}

export function isWarning(sentence: string): boolean {
  return sentence.startsWith(warningPrefix);
}
