import { type FindingInput, type FindingResult, listed, verb } from "./finding.ts";

/** Slow voters need attention only while a guest waits, because they still renew leases in time. */
export function slowVoters({ status }: FindingInput): FindingResult | undefined {
  const { slow_voters: slow = [] } = status.lease;
  if (slow.length === 0) return undefined;
  const names = slow.map(({ host }) => host);
  return {
    headline: `The ${verb(names, "voter", "voters")} ${listed(names)} ${verb(names, "answers", "answer")} slowly`,
    lines: slow.map(({ host, answer_seconds: seconds }) => `${host} takes ${seconds} s to answer ${status.host}`),
    ...(status.guests.not_running.length === 0 && { level: "note", isQuiet: true }),
  };
}
