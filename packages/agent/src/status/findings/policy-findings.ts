import { formatCount, formatDuration, operands } from "@berth/model";
import { atMost, type FindingInput, type FindingResult, listed, remark, verb } from "./finding.ts";
import { policyCauses } from "./policy-causes.ts";

export function policyFindings({ status: { policy, host } }: FindingInput): FindingResult | undefined {
  if (policy.generation === 0 || (!policy.bad && policy.findings.length === 0)) return undefined;
  const lines = findingLines(policy);
  const [file] = policy.files;
  const title = policy.bad
    ? "The newest policy has errors; the previous policy stays in force"
    : "The policy has warnings or errors";
  return {
    title,
    headline: title,
    lines: atMost(lines.length === 0 ? ["the policy could not be loaded"] : lines),
    on: host,
    ...(!policy.bad && { level: "note" as const }),
    ...(file !== undefined && { command: `berth check ${operands(file)}` }),
  };
}

export function noPolicy({
  status: { policy, hypervisor_host: runsGuests, host },
}: FindingInput): FindingResult | undefined {
  if (policy.generation > 0 || !(runsGuests || policy.bad)) return undefined;
  return {
    headline: `No policy is in force on ${host}`,
    lines: atMost(["this host starts and stops no guests", ...findingLines(policy)]),
  };
}

function findingLines({ findings }: FindingInput["status"]["policy"]): readonly string[] {
  return policyCauses(findings).flatMap(({ lines, summary }) => summary ?? lines);
}

export function policiesDiffer({ status: { hosts, policy } }: FindingInput): FindingResult | undefined {
  if (policy.generation === 0) return undefined;
  const lines = hosts.flatMap(({ name, self, policy_digest: digest, policy_problem: problem, hypervisor, state }) => {
    if (self || !hypervisor || state !== "up" || digest === null) return [];
    if (problem !== undefined) return [`${name}: ${problem}`];
    if (digest === policy.digest) return [];
    const here = policy.digest.slice(0, 8);
    return [digest === "" ? `${name} has no policy in force` : `${name} has ${digest.slice(0, 8)}, this host ${here}`];
  });
  return lines.length === 0 ? undefined : { headline: "Hosts have different policies", lines };
}

export function policyDrifted({ status: { drifted = [] } }: FindingInput): FindingResult | undefined {
  const names = [...new Set(drifted.map(({ name }) => name))];
  if (names.length === 0) return undefined;
  return {
    headline: `Policy no longer describes ${listed(names)}`,
    lines: atMost(drifted.map(({ name, host, what, remedy }) => `${name} on ${host}: ${what}; ${remedy}`)),
    guests: names,
  };
}

export function disksAwaited({ status: { awaited_disks: disks = [] } }: FindingInput): FindingResult | undefined {
  const names = [...new Set(disks.map(({ name }) => name))];
  if (names.length === 0) return undefined;
  return {
    headline: `A disk is not yet attached to ${listed(names)}`,
    lines: atMost(disks.map(({ name, host, what, why }) => `${name} on ${host} waits to ${what}: ${why}`)),
    guests: names,
  };
}

/** Lists the alarms of the last hour, including those whose cause is resolved. */
export function recentAlarms({ status: { alarms, at } }: FindingInput): FindingResult | undefined {
  if (alarms.length === 0) return undefined;
  const nowMs = Date.parse(at);
  const total = alarms.reduce((sum, { times }) => sum + times, 0);
  return {
    headline: `${formatCount(total, "alarm")} in the last hour`,
    lines: alarms.map(({ at: when, code, text, times }) => {
      const often = times === 1 ? "" : `  (${times} times)`;
      return `${formatDuration((nowMs - Date.parse(when)) / 1_000)} ago  ${code}  ${text}${often}`;
    }),
  };
}

export function notKept({ status }: FindingInput): FindingResult | undefined {
  const own = status.not_kept.map((promise) => ({ ...promise, host: status.host }));
  const failures = [...own, ...(status.not_kept_elsewhere ?? [])];
  const [first] = failures;
  if (first === undefined) return undefined;
  const names = [...new Set(failures.map(({ name }) => name))];
  const alike = Map.groupBy(failures, ({ name, outcome, reason }) => `${name}: ${outcome}\0${remark(reason)}`);
  return {
    headline: `${formatCount(names.length, "promise")} ${verb(names, "is", "are")} not kept: ${listed(names)}`,
    lines: atMost([...alike].map(([line, on]) => line.replace("\0", ` on ${listed(on.map(({ host }) => host))}`))),
    on: first.host,
    command: "berth plan",
  };
}
