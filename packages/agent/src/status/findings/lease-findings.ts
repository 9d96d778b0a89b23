import { atMost, type FindingInput, type FindingResult } from "./finding.ts";
import { portLines } from "./port-findings.ts";

/** Blocked UDP needs no attention, so that a fleet whose firewalls admit only TCP stays healthy after an upgrade. */
export function leaseChannelBlocked({ status }: FindingInput): FindingResult | undefined {
  const problems = status.lease_channel?.problems ?? [];
  if (problems.length === 0) return undefined;
  const headline = `a stall of the agent on ${status.host}, or of its TCP connections, can pause its guests`;
  const ports = (status.network?.ports ?? []).filter(({ purpose }) => purpose === "lease");
  return { headline, lines: [...atMost(problems), ...portLines(ports)], isQuiet: true };
}
