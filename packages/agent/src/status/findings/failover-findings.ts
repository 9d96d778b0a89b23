import { shellWord } from "@berth/model";
import { blockedText, isBlocked } from "../views/failover-text.ts";
import { atMost, type FindingInput, type FindingResult, listed, verb } from "./finding.ts";

/** Guests that policy confines to one host are excluded, because no failover is expected. */
export function noFailover({ guests }: FindingInput): FindingResult | undefined {
  const blocked = [...Map.groupBy(guests, ({ name }) => name)].flatMap(([name, copies]) => {
    const failover = copies[0]?.failover;
    const host = copies.find(({ state }) => state === "running" || state === "paused")?.host ?? null;
    return isBlocked(failover) ? [{ name, host, failover }] : [];
  });
  const [first] = blocked;
  if (first === undefined) return undefined;
  const names = blocked.map(({ name }) => name);
  const lines = blocked.map(
    ({ name, host, failover }) =>
      `${name} ${host === null ? "cannot start" : `cannot leave ${host}`}; ${blockedText(failover)}`,
  );
  return {
    headline: `${listed(names)} ${verb(names, "has", "have")} no failover host`,
    lines: atMost(lines),
    guests: names,
    command: `berth explain guest/${shellWord(first.name)} --on ${first.failover.obstacles[0]?.host}`,
  };
}
