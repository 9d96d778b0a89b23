import { type FindingInput, type FindingResult, listed, verb } from "./finding.ts";

/** A fleet with a single hypervisor has no failover to lose. */
export function unguardedHosts({ status: { hosts } }: FindingInput): FindingResult | undefined {
  const names = hosts.flatMap(({ name, guard, power_fence }) => (guard === "unguarded" && !power_fence ? name : []));
  const [first] = names;
  if (first === undefined || hosts.filter(({ hypervisor }) => hypervisor).length < 2) return undefined;
  return {
    headline: `${listed(names)} ${verb(names, "has", "have")} no watchdog device`,
    lines: names.map((name) => `the guests of ${name} fail over only after \`berth confirm-dead ${name}\``),
    on: first,
    command: "berth doctor",
  };
}

/** @until 0.7.0 */
export function incompleteGuard({ status: { hosts } }: FindingInput): FindingResult | undefined {
  const names = hosts.flatMap(({ name, guard }) => (guard === "outdated" ? name : []));
  if (names.length === 0) return undefined;
  return {
    headline: `The guard is incomplete while ${listed(names)} ${verb(names, "runs", "run")} release 0.5.0`,
    lines: names.map((name) => `${name} arms no watchdog device by default, and waits for no other host's reset`),
  };
}
