import { volumeNameIn } from "@berth/domain-xml";
import { shellWord } from "@berth/model";
import type { ReplicationItem } from "../items/status-items.ts";
import { replicationText } from "../views/replication.ts";
import { atMost, type FindingInput, type FindingResult, listed, verb } from "./finding.ts";

/** An unreadable state counts too, because nothing then shows that there are two current replicas. */
export function oneReplica({ status: { replication = [] } }: FindingInput): FindingResult | undefined {
  const items = replication.filter(({ state }) => state !== "in-sync");
  const isUnsure = items.some(({ state }) => state === "unknown");
  const have = (names: readonly string[]) => (isUnsure ? "may have" : verb(names, "has", "have"));
  return found(items, replicationText, (names) => `${have(names)} only one current replica`);
}

export function suspended({ status: { replication = [] } }: FindingInput): FindingResult | undefined {
  const items = replication.filter(({ replicas }) => {
    const primaries = replicas.filter(({ role }) => role === "primary");
    return primaries.length > 0 && primaries.every((replica) => replica.suspended);
  });
  return found(items, replicationText, () => "cannot write, because DRBD has suspended I/O");
}

export function unmanaged({ status: { replication = [] } }: FindingInput): FindingResult | undefined {
  const items = replication.filter((item) => item.unmanaged !== undefined);
  return found(
    items,
    (item) => item.unmanaged ?? "",
    (names) => `${verb(names, "is", "are")} on DRBD that Berth does not manage`,
  );
}

function found(
  items: readonly ReplicationItem[],
  line: (item: ReplicationItem) => string,
  predicate: (names: readonly string[]) => string,
): FindingResult | undefined {
  const names = [...new Set(items.map(({ guest }) => guest))];
  if (names.length === 0) return undefined;
  // A pool's volume that no guest has is reported under its own name.
  const guests = names.filter((name) => volumeNameIn(name) !== name);
  return {
    headline: `${listed(names)} ${predicate(names)}`,
    lines: atMost(items.map((item) => `${guests.includes(item.guest) ? `${item.guest}: ` : ""}${line(item)}`)),
    guests,
    command: guests.length === 0 ? "berth get pools" : `berth describe ${shellWord(`guest/${guests[0]}`)}`,
  };
}
