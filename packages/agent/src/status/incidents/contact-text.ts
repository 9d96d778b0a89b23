/** Describes the losses and returns of peers, once `lost-contacts.ts` has decided what they show. */
import { listed, verb } from "../findings/finding.ts";
import type { TimelineEntry } from "./causes.ts";

const sorted = (names: readonly string[]) => [...new Set(names)].sort();
const reporters = (entries: readonly TimelineEntry[]) => sorted(entries.map(({ by }) => by));
const peers = (entries: readonly TimelineEntry[]) => sorted(entries.flatMap(({ host }) => host ?? []));

function links(entries: readonly TimelineEntry[]): readonly string[] {
  return sorted(entries.map(({ by, host = "" }) => listed(sorted([by, host]))));
}

/** Whether the entries come from more than one side of a partition. */
function hasSeveralSides(entries: readonly TimelineEntry[]): boolean {
  const lost = new Set(peers(entries));
  return entries.some(({ by }) => lost.has(by));
}

/** Hosts are on one side if neither has lost the other. */
function sides(entries: readonly TimelineEntry[]): readonly string[] {
  const broken = new Set(entries.flatMap(({ by, host }) => [`${by} ${host}`, `${host} ${by}`]));
  const found: string[][] = [];
  for (const host of sorted([...reporters(entries), ...peers(entries)])) {
    const side = found.find((others) => others.every((other) => !broken.has(`${host} ${other}`)));
    if (side === undefined) found.push([host]);
    else side.push(host);
  }
  return found.map((side) => listed(side));
}

/** @param entries losses with the same `lost` */
export function lossText(entries: readonly TimelineEntry[]): string {
  switch (entries[0]?.lost) {
    case "link": {
      const pairs = links(entries);
      return `${pairs[0]} lost contact with each other${pairs.length > 1 ? `, as did ${pairs.slice(1, 4).join("; ")}` : ""}${pairs.length > 4 ? "; and others" : ""}`;
    }
    case "quorum":
      return hasSeveralSides(entries)
        ? `The fleet split, and no side had a quorum: ${sides(entries).join(" | ")}`
        : `${listed(reporters(entries))} lost contact with ${listed(peers(entries))}, and had no quorum`;
    default:
      return `${listed(peers(entries))} became unreachable`;
  }
}

/** @param entries returns with the same `lost` */
export function returnText(entries: readonly TimelineEntry[]): string {
  const hosts = peers(entries);
  if (entries[0]?.lost === "link" || entries[0]?.lost === "quorum")
    return `${listed(sorted([...reporters(entries), ...hosts]))} are in contact again`;
  return `${listed(hosts)} ${verb(hosts, "is", "are")} reachable again`;
}

/** Names what failed in an incident. A peer that was only suspected for a moment is named only if nothing else is. */
export function failureTitle(entries: readonly TimelineEntry[]): string | undefined {
  const all = entries.filter(({ code }) => code === "PEER_DOWN");
  const lasting = all.filter(({ isBrief }) => !isBrief);
  const byPart = Map.groupBy(lasting.length > 0 ? lasting : all, ({ lost = "host" }) => lost);
  const losses = byPart.get("host") ?? byPart.get("quorum") ?? byPart.get("link");
  if (losses === undefined) return undefined;
  const isCutOff = losses[0]?.lost === "quorum" && !hasSeveralSides(losses) && peers(losses).length > 1;
  return isCutOff ? `${listed(reporters(losses))} could no longer reach a quorum` : lossText(losses);
}
