/**
 * Recognizes what stored events, stored jobs and the join protocol state without a code or field. No other file may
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

/** The join protocol is strict and negotiates no features, so this sentence remains its wire format for the role. */
export function encodeRoleRefusal(admitted: string, requested: string): string {
  return `the token admits a host as ${admitted}, not as ${requested}`;
}

export function decodeRoleRefusal(why: string): "member" | "observer" | undefined {
  return /^the token admits a host as (member|observer), /.exec(why)?.[1] as "member" | "observer" | undefined;
}
