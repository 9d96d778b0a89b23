import { formatDuration } from "@berth/model";
import { awaitedDiskTag } from "../../converge/pass-report.ts";
import { listed } from "../../status/findings/finding.ts";
import { incidentItem, isIncident } from "../../status/incidents/incidents.ts";
import type { Outage } from "../../status/incidents/outages.ts";
import type { PeerItem } from "../../status/items/status-items.ts";
import { replicasText, stateText } from "../../status/views/replication.ts";
import { bar, card, descriptions, heading, label, table } from "./components.ts";
import { counted, html, type Markup, type Part, prose } from "./markup.ts";
import type { PageFacts } from "./page-facts.ts";

const hourMs = 3_600_000;
const limits = { beats: 20, grid: 12, rows: 20 };

const more = (count: number) => count > 0 && html`<p>and ${count} more</p>`;
const clock = (ms: number): string => new Date(ms).toISOString().slice(11, 19);

export function recentIncidents({ outages: reported, status }: PageFacts): Markup {
  const nowMs = Date.parse(status.at);
  const newest = reported.find((outage) => isIncident(outage) && nowMs - outage.endMs < hourMs);
  const stories = reported.map((outage) => renderOutage(outage, nowMs, outage === newest));
  return card(
    "story",
    "Incidents and planned work",
    html`${stories.length === 0 ? "Nothing has happened in the last day." : stories}`,
  );
}

function renderOutage(outage: Outage, nowMs: number, isOpen: boolean): Markup {
  const { startMs, endMs } = outage;
  const took = endMs - startMs > 999 && ` to ${clock(endMs)}`;
  const steps = outage.steps
    .slice(0, limits.beats)
    .map(({ ms, text }) => [`+${((ms - startMs) / 1000).toFixed(1)} s`, prose(text)] as const);
  const rest = outage.steps.length - steps.length;
  return html`<details id="story-${startMs}"${isOpen && html` open`}><summary>${isIncident(outage) && outage.cause !== "shutdown" && label("warning", "incident")}${incidentItem(outage).title} <small>${formatDuration((nowMs - startMs) / 1000, "rough")} ago, <time datetime="${new Date(startMs).toISOString()}">${clock(startMs)}</time>${took}</small></summary>${descriptions(steps)}${more(rest)}</details>`;
}

export function connectivity({ peers, status: { lease } }: PageFacts): Markup {
  const misses = new Map<string, string[]>();
  for (const { name, hears } of peers) {
    const unreached = hears.filter(({ up }) => !up).map(({ host }) => host);
    if (unreached.length > 0) misses.set(listed(unreached, 8), [...(misses.get(listed(unreached, 8)) ?? []), name]);
  }
  const unreported = peers.length > 1 ? peers.filter(({ hears }) => hears.length === 0).map(({ name }) => name) : [];
  const links =
    peers.length <= limits.grid
      ? grid(peers)
      : table(
          "Links",
          ["Host", "Cannot reach"].map(heading),
          [...misses].map(([whom, who]) => [listed(who, 3), whom]),
        );
  const voters =
    lease.held &&
    ` This host's lease has ${lease.voters_heard} of ${counted(lease.voters_total, "voter")}, and needs ${lease.voters_needed}.`;
  return card(
    "hears",
    "Connectivity",
    html`<p>${connectivityText(peers, misses.size, unreported)}${voters}</p>${misses.size > 0 && links}`,
  );
}

function connectivityText(peers: readonly PeerItem[], missing: number, unreported: readonly string[]): string {
  if (peers.length === 1) return "This host is the only member of its fleet.";
  if (missing === 0 && unreported.length === 0) return `All ${peers.length} hosts can reach each other.`;
  if (unreported.length === 0) return "Every host is reachable from at least one other.";
  return `No status from ${listed(unreported)}: ${unreported.length === 1 ? "its connectivity is" : "their connectivity is"} unknown.`;
}

const cellLabels = {
  yes: label("success", "reaches"),
  no: label("danger", "does not reach"),
  lately: label("neutral", "reached recently"),
  dunno: label("neutral", "unknown"),
};

function grid(peers: readonly PeerItem[]): Markup {
  const rows = peers.map((row) => [
    row.name,
    ...peers.map((column) => row !== column && cellLabels[reachability(row, column)]),
  ]);
  return table("Links", ["Reported by", ...peers.map(({ name }) => name)].map(heading), rows);
}

/** A report that predates the loss of contact with the column's host proves only past reachability. */
function reachability(
  { hears, told_age_seconds: reportAge = null }: PeerItem,
  column: PeerItem,
): keyof typeof cellLabels {
  const reported = hears.find(({ host }) => host === column.name);
  if (reported === undefined) return "dunno";
  if (!reported.up) return "no";
  const { state, heard_age_seconds: silentFor } = column;
  const isOlder = state === "unheard" && reportAge !== null && reportAge + 1 >= (silentFor ?? 0);
  return isOlder ? "lately" : "yes";
}

export function replication({ status: { replication: items = [] } }: PageFacts): Markup {
  const rows = items
    .toSorted((a, b) => Number(a.state === "in-sync") - Number(b.state === "in-sync"))
    .map((item) => [
      item.guest,
      item.resource,
      item.resync_percent === undefined ? stateText(item) : bar(item.resync_percent / 100, stateText(item)),
      replicasText(item),
    ]);
  return shortTable("replication", "Replication", ["Guest", "Resource", "State", "Replicas"], rows);
}

export function pendingChanges({ pending }: PageFacts): Markup {
  const rows = pending.map(({ name, what, why, tag }) => [
    name,
    what,
    why,
    tag === awaitedDiskTag ? "the disk is free" : tag,
  ]);
  return shortTable("pending", "Pending changes", ["Guest", "Change", "Reason", "Until"], rows);
}

function shortTable(id: string, title: string, headings: readonly string[], rows: readonly Part[][]): Markup {
  const shown = table(title, headings.map(heading), rows.slice(0, limits.rows));
  return card(id, title, rows.length > 0 && html`${shown}${more(rows.length - limits.rows)}`);
}
