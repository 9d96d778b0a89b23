import { listed } from "../../status/findings/finding.ts";
import { type Outage, outages } from "../../status/incidents/outages.ts";
import type { PeerItem } from "../../status/items/status-items.ts";
import { replicasText, stateText } from "../../status/views/replication.ts";
import { counted, formatDuration, html, type Markup } from "./markup.ts";
import type { PageFacts } from "./page-facts.ts";

const hourMs = 3_600_000;
const limits = { stories: 3, beats: 12, changes: 20, grid: 12, resources: 20 };

const clock = (ms: number): string => new Date(ms).toISOString().slice(11, 19);

export function recentIncidents({ entries, status }: PageFacts): Markup {
  const nowMs = Date.parse(status.at);
  const reported = outages(entries, limits.stories);
  const [newest] = reported;
  const isQuiet = newest === undefined || nowMs - newest.endMs > hourMs;
  const since = newest === undefined ? status.up_seconds : (nowMs - newest.endMs) / 1000;
  return html`<section id="story" data-part><h2>Recent incidents</h2>${isQuiet && html`<p>No incidents for ${formatDuration(since)}.</p>`}${reported.map((outage, index) => renderOutage(outage, nowMs, index === 0 && !isQuiet))}</section>`;
}

function renderOutage(
  { startMs, endMs, steps: timeline, main, moved }: Outage,
  nowMs: number,
  isOpen: boolean,
): Markup {
  const took = endMs - startMs > 999 && ` to ${clock(endMs)}`;
  const steps = timeline.slice(0, limits.beats).map(({ ms, level, text }) => {
    return html`<li class="${level}"><time>+${((ms - startMs) / 1000).toFixed(1)} s</time> ${text}`;
  });
  return html`<details id="story-${startMs}"${isOpen && html` open`}><summary><b>${main}${moved > 0 && `; ${counted(moved, "guest")} moved`}</b> <small>${formatDuration((nowMs - startMs) / 1000)} ago, <time datetime="${new Date(startMs).toISOString()}">${clock(startMs)}</time>${took}</small></summary><ol>${steps}</ol></details>`;
}

export function connectivity({ peers }: PageFacts): Markup {
  const misses = new Map<string, string[]>();
  for (const { name, hears } of peers) {
    const unreached = hears.filter(({ up }) => !up).map(({ host }) => host);
    if (unreached.length > 0) misses.set(listed(unreached, 8), [...(misses.get(listed(unreached, 8)) ?? []), name]);
  }
  const unreported = peers.length > 1 ? peers.filter(({ hears }) => hears.length === 0).map(({ name }) => name) : [];
  const isSmall = peers.length <= limits.grid;
  const table = isSmall
    ? grid(peers)
    : misses.size > 0 &&
      html`<table class="plain"><thead><tr><th scope="col">Host<th scope="col">Cannot reach<tbody>${[...misses].map(([whom, who]) => html`<tr><td>${listed(who, 3)}<td>${whom}`)}</table>`;
  return html`<section id="hears" data-part><h2>Connectivity</h2><p>${connectivityText(peers, misses.size, unreported)}${isSmall && peers.length > 1 && " Each row is reported by that host."}</p>${table}</section>`;
}

function connectivityText(peers: readonly PeerItem[], missing: number, unreported: readonly string[]): string {
  if (peers.length === 1) return "This host is the only member of its fleet.";
  if (missing === 0 && unreported.length === 0) return `All ${peers.length} hosts can reach each other.`;
  if (unreported.length === 0) return "Every host is reachable from at least one other.";
  return `No status from ${listed(unreported)}: ${unreported.length === 1 ? "its connectivity is" : "their connectivity is"} unknown.`;
}

function grid(peers: readonly PeerItem[]): Markup | false {
  if (peers.length < 2) return false;
  const isTight = peers.length > 6 || peers.some(({ name }) => name.length > 4);
  return html`<table class="grid${isTight && " many"}" aria-label="Connectivity"><thead><tr><th scope="col"><i>reported by</i>${peers.map(({ name }) => html`<th scope="col">${name}`)}<tbody>${peers.map((row) => html`<tr><th scope="row">${row.name}${peers.map((column) => cell(row, column))}`)}</table>`;
}

const cellLabels = {
  yes: ["●", "can reach"],
  no: ["✕", "cannot reach"],
  lately: ["○", "reached it recently"],
  dunno: ["?", "unknown"],
} as const;

function cell(row: PeerItem, column: PeerItem): Markup {
  if (row.name === column.name) return html`<td class="self">`;
  const kind = reachability(row, column);
  const [sign, label] = cellLabels[kind];
  return html`<td class="${kind === "lately" ? "dunno" : kind}"><span aria-hidden="true">${sign}</span><i>${label}</i>`;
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
  if (items.length === 0) return html`<section id="replication" data-part hidden></section>`;
  const rest = items.length - limits.resources;
  const rows = items
    .toSorted((a, b) => Number(a.state === "in-sync") - Number(b.state === "in-sync"))
    .slice(0, limits.resources)
    .map((item) => {
      const bar =
        item.resync_percent !== undefined && html` <meter min="0" max="100" value="${item.resync_percent}"></meter>`;
      const details = item.state !== "in-sync" && html`<br><small>${replicasText(item)}</small>`;
      return html`<tr><th scope="row">${item.guest}<td>${item.resource}<td>${stateText(item)}${bar}${details}`;
    });
  return html`<section id="replication" data-part><h2>Replication</h2><table class="plain"><thead><tr><th scope="col">Guest<th scope="col">Resource<th scope="col">State<tbody>${rows}</table>${rest > 0 && html`<p>and ${rest} more</p>`}</section>`;
}

export function pendingChanges({ pending }: PageFacts): Markup {
  if (pending.length === 0) return html`<section id="pending" data-part hidden></section>`;
  const rest = pending.length - limits.changes;
  return html`<section id="pending" data-part><h2>Pending changes</h2><table class="plain"><thead><tr><th scope="col">Guest<th scope="col">Change<th scope="col">Until<tbody>${pending
    .slice(0, limits.changes)
    .map(
      ({ name, what, why, tag }) => html`<tr><th scope="row">${name}<td>${what}<br><small>${why}</small><td>${tag}`,
    )}</table>${rest > 0 && html`<p>and ${rest} more</p>`}</section>`;
}
