/** Groups the event logs of all hosts into outages: each is a timeline of related events. */

import { listed, verb } from "../findings/finding.ts";
import type { EventItem } from "../items/status-items.ts";
import { causeOf, interpreted, type TimelineEntry } from "./causes.ts";
import { failureTitle, lossText, returnText } from "./contact-text.ts";
import { attributed, type FleetShape, sameFailureMs } from "./lost-contacts.ts";
import { timelines } from "./timelines.ts";

export type { TimelineEntry };

export interface TimelineStep {
  readonly text: string;
  readonly level: EventItem["level"];
  readonly ms: number;
}

/** A sequence of events with one cause. */
export interface Outage extends ReturnType<typeof causeOf> {
  readonly startMs: number;
  readonly endMs: number;
  readonly steps: readonly TimelineStep[];
  /** The guests that were started again or, in planned work, moved. New guests do not count. */
  readonly moved: number;
  readonly entries: readonly TimelineEntry[];
}

interface Group {
  readonly code: string;
  readonly byHost: string;
  readonly text: string;
  level: EventItem["level"];
  readonly ms: number;
  readonly names: Set<string>;
  readonly who: Set<string>;
  readonly about: Set<string>;
  readonly members: TimelineEntry[];
}

type StepSubjects = Readonly<Record<"names" | "who" | "about", readonly string[]>> & Pick<Group, "text" | "members">;

const mergeWindowMs = 5_000;
const separateHostsMax = 3;

const guestsText = (names: readonly string[]) => (names.length > 6 ? `${names.length} guests` : listed(names, 6));

const areOrderly = (members: readonly TimelineEntry[]) => members.every(({ isOrderly }) => isOrderly);

const ownText = ({ text }: StepSubjects) => text.replace(/^./, (first) => first.toUpperCase());
/** Each of these events is a step of its own. */
const quotedCodes: ReadonlySet<string> = new Set(["JOB", "MAINTENANCE", "FAILURE_REPORTED"]);

/** The step text for each event code; `causes.ts` assigns those in lower case. Other events are left out. */
const stepTexts: Readonly<Record<string, (selected: StepSubjects) => string>> = {
  LIFE_BEGINS: ({ who }) => `The ${verb(who, "agent", "agents")} of ${listed(who)} started`,
  UNCLEAN_STOP: ({ who }) => `${listed(who)} returned after a power cut or a crash`,
  SHUTDOWN_BEGINS: () => "The fleet began to shut down",
  SHUTDOWN_ENDS: () => "The shutdown of the fleet ended",
  JOB: ownText,
  MAINTENANCE: ownText,
  FAILURE_REPORTED: ({ text, who }) => `${text} (reported by ${listed(who)})`,
  STORE_FAILOVER: ({ names, who }) => `${listed(who)} lost the storage of ${guestsText(names)}`,
  MOVED: ({ names, who }) => `${guestsText(names)} migrated to ${listed(who)}`,
  "first-claim": ({ names, who }) => `${listed(who)} became the first host of ${guestsText(names)}`,
  "agent-stopped": ({ about }) => `The ${verb(about, "agent", "agents")} of ${listed(about)} stopped`,
  GUEST_CRASHED: ({ names }) => `${guestsText(names)} crashed`,
  PEER_DOWN: ({ members }) => lossText(members),
  LEASE_LOST: ({ who }) => `${listed(who)} lost the lease`,
  GUEST_SUSPENDED: ({ names, who }) => `${listed(who)} paused ${guestsText(names)}`,
  HOST_FENCED: ({ about }) => `The voters fenced ${listed(about)}: no guest can still run there`,
  CLAIMED: ({ names, who, members }) =>
    `${listed(who)} ${areOrderly(members) ? "claimed" : "took over"} ${guestsText(names)}`,
  GUEST_RESUMED: ({ names, who }) => `${guestsText(names)} ${verb(names, "runs", "run")} on ${listed(who)}`,
  PEER_UP: ({ members }) => returnText(members),
  LEASE_HELD: ({ who }) => `${listed(who)} ${verb(who, "has", "have")} a lease again`,
  RELEASED: ({ names, who }) => `${listed(who)} released ${guestsText(names)}`,
  GUEST_DESTROYED: ({ names, who, members }) =>
    `${listed(who)} ${areOrderly(members) ? "powered off" : "destroyed stale copies of"} ${guestsText(names)}`,
  DEAD_MAN_SILENT: ({ who }) => `The dead-man of ${listed(who)} stopped responding`,
  DUPLICATE_GUEST: ({ names }) =>
    `${names.length === 0 ? "A guest was" : `${guestsText(names)} ${verb(names, "was", "were")}`} seen on two hosts`,
  POLICY_IN_FORCE: () => "A new policy came into force",
};
/** Codes of actions that a host takes on its own guests. These get one step per host. */
const perHostCodes: ReadonlySet<string> = new Set([
  "CLAIMED",
  "MOVED",
  "first-claim",
  "GUEST_RESUMED",
  "GUEST_SUSPENDED",
  "GUEST_DESTROYED",
  "RELEASED",
]);

/** The event codes that appear in timelines. Hosts share these events with their peers. */
export const timelineCodes: ReadonlySet<string> = new Set(Object.keys(stepTexts));

/** Without the members and voters, every host counts as having had a quorum. */
const unknownFleet: FleetShape = { members: [], voters: [], fenceMs: 0 };

/** Returns the newest outages first. */
export function outages(
  entries: readonly TimelineEntry[],
  limit = Number.POSITIVE_INFINITY,
  fleet = unknownFleet,
): readonly Outage[] {
  const selected = entries.filter(({ code }) => timelineCodes.has(code)).sort((a, b) => a.ms - b.ms);
  return timelines(attributed(interpreted(selected), fleet), sameFailureMs(fleet))
    .toReversed()
    .slice(0, limit)
    .map(outage);
}

function outage(entries: readonly TimelineEntry[]): Outage {
  const groups = mergeHosts(grouped(entries));
  const steps = groups.map(({ code, level, ms, names, who, about, text, members }) => {
    const sorted = { text, members, names: [...names].sort(), who: [...who].sort(), about: [...about].sort() };
    return { text: stepTexts[code]?.(sorted) ?? code, level, ms };
  });
  const main = steps.find(({ level }) => level !== "info") ?? steps[0];
  const startMs = entries[0]?.ms ?? 0;
  const firstFault = entries.find(({ level }) => level !== "info")?.code;
  const isLoss = firstFault === "PEER_DOWN" || entries.some(({ code, isBrief }) => code === "PEER_DOWN" && !isBrief);
  const title = isLoss && firstFault !== "MAINTENANCE" ? failureTitle(entries) : undefined;
  const named = causeOf(entries, title ?? main?.text ?? "");
  const isMove = (code: string) => code === "CLAIMED" || (code === "MOVED" && isPlanned(named));
  // Claims after an ordinary agent start are initial placements and do not count as moves.
  const isStart = main?.level === "info" && groups[0]?.code === "LIFE_BEGINS";
  return {
    startMs,
    endMs: entries.at(-1)?.ms ?? startMs,
    entries,
    steps,
    ...named,
    moved:
      isStart || named.cause === "job"
        ? 0
        : new Set(groups.flatMap(({ code, names }) => (isMove(code) ? [...names] : []))).size,
  };
}

export function isPlanned({ cause }: Pick<Outage, "cause">): boolean {
  return cause === "maintenance" || cause === "job" || cause === "routine";
}

function grouped(entries: readonly TimelineEntry[]): readonly Group[] {
  const groups: Group[] = [];
  const newest = new Map([...timelineCodes].map((code) => [code, new Map<string, Group>()]));
  for (const entry of entries) {
    const { code, by, ms, level, guest, host, text = "", lost = "host" } = entry;
    const byHost = perHostCodes.has(code) ? by : "";
    const key = byHost || lost;
    let group = newest.get(code)?.get(key);
    if (group === undefined || quotedCodes.has(code) || ms - group.ms >= mergeWindowMs) {
      group = { code, byHost, text, level, ms, names: new Set(), who: new Set(), about: new Set(), members: [] };
      groups.push(group);
      newest.get(code)?.set(key, group);
    }
    if (level !== "info") group.level = level;
    if (guest !== undefined) group.names.add(guest);
    if (host !== undefined) group.about.add(host);
    group.who.add(by);
    group.members.push(entry);
  }
  return groups;
}

function mergeHosts(groups: readonly Group[]): readonly Group[] {
  return [...Map.groupBy(groups, ({ code }) => code).values()]
    .flatMap((same) => {
      const [first] = same;
      if (first === undefined || same.length <= separateHostsMax || first.byHost === "") return same;
      const all = (key: "names" | "who" | "about") => new Set(same.flatMap((group) => [...group[key]]));
      return [
        {
          ...first,
          names: all("names"),
          who: all("who"),
          about: all("about"),
          members: same.flatMap(({ members }) => members),
        },
      ];
    })
    .sort((a, b) => a.ms - b.ms);
}
