import { formatBytes } from "@berth/model";
import { atMost, type FindingInput, type FindingResult, listed, verb } from "./finding.ts";

/** A DRBD volume has all its space from the start, so a full volume group stops no guest. */
export function storesNearlyFull({ status: { pools = [] } }: FindingInput): FindingResult | undefined {
  const full = pools.flatMap(({ name, declared, hosts, size_bytes: size, free_bytes: free }) =>
    hosts === null && size !== null && free !== null && free < size / 10 ? { name, declared, size, free } : [],
  );
  if (full.length === 0) return undefined;
  const names = full.map(({ name }) => name);
  return {
    headline: `${listed(names)} ${verb(names, "is", "are")} nearly full`,
    lines: atMost(full.map(({ name, size, free }) => `${name} has ${formatBytes(free)} of ${formatBytes(size)} free`)),
    command: "berth get pools",
    // A script that checks the exit code of status must not begin to fail for a store that it has always had.
    isQuiet: !full.some(({ declared }) => declared),
  };
}

export function failingPools({ status: { pools = [] } }: FindingInput): FindingResult | undefined {
  const failing = pools.filter(({ declared, problems }) => declared && problems.length > 0);
  if (failing.length === 0) return undefined;
  return {
    headline: `Some hosts cannot use ${listed(failing.map(({ name }) => `the pool ${name}`))}`,
    lines: atMost(failing.flatMap(({ name, problems }) => problems.map((problem) => `${name} ${problem}`))),
    command: "berth get pools",
  };
}
