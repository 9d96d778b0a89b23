import { atMost, type FleetLook, type Found } from "./finding.ts";

/** Quiet, so that a fleet whose firewalls admit only TCP stays healthy after an upgrade. */
export function leaseChannelBlocked({ status }: FleetLook): Found | undefined {
  const problems = status.lease_channel?.problems ?? [];
  if (problems.length === 0) return undefined;
  const headline = `a stall of the agent on ${status.host}, or of its TCP connections, can pause its guests`;
  return { headline, lines: atMost(problems), isQuiet: true };
}
