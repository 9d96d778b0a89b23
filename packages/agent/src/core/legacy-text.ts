/**
 * Recognizes what the messages and stored events of earlier releases state without a code or field. No other file may
 * branch on Berth's own wording. These texts are history: do not update them when a message is reworded.
 *
 * Those releases match the same texts in what this one sends, so after a rewording they miss the condition.
 */
import type { ErrorCondition } from "@berth/runtime/agent-error";
import type { PortFaultCode } from "./host-facts/port-diagnosis.ts";

export function legacyErrorCondition(message: string): ErrorCondition | undefined {
  if (/its release does not (?:support|know) "/.test(message)) return "CALL_UNKNOWN";
  if (/^(?:no such API route:|this agent has nothing at) \//.test(message)) return "ROUTE_UNKNOWN";
  return /Unrecognized key|Invalid discriminator/.test(message) ? "FIELD_UNKNOWN" : undefined;
}

export function legacyProblemCode(text: string): "FLEET_KEY_ALONE" | undefined {
  return text.startsWith("the fleet key is on this disk only") ? "FLEET_KEY_ALONE" : undefined;
}

export function legacyPortCode(text: string): PortFaultCode {
  return text.includes("firewall") ? "FIREWALL_SUSPECTED" : "HOST_ABSENT";
}

export function legacyObstacleCode(why: string): "BACKING_IMAGE" | undefined {
  return why.startsWith("its backing image") ? "BACKING_IMAGE" : undefined;
}

export function legacyIsSuspended(replicaSummary: string): boolean {
  return replicaSummary.endsWith("I/O suspended");
}

export function legacyIsNowhere(guestState: string): boolean {
  return !guestState.startsWith("unknown");
}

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
