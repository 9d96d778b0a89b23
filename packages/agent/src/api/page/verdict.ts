/** The banner that shows whether the operator must act, and the list of further findings below it. */
import type { FindingItem } from "../../status/items/status-items.ts";
import { counted, formatDuration, html, icon, type Markup, prose } from "./markup.ts";
import type { PageFacts } from "./page-facts.ts";

const levelLabels: Readonly<Record<FindingItem["level"] | "well", string>> = {
  now: "Action required",
  itself: "Recovering automatically",
  today: "Needs attention",
  note: "Information",
  well: "All is well",
};
const levelSigns: Readonly<Record<FindingItem["level"] | "well", string>> = {
  now: "✕",
  itself: "◐",
  today: "▲",
  note: "✓",
  well: "✓",
};
const shownMax = 4;
/** Lines shown per finding. `berth status` shows all of them. */
const linesMax = 3;

/** The most important part comes first, because browsers truncate tab titles. */
export function pageTitle({ first, status: { fleet } }: PageFacts): string {
  return first === undefined
    ? `${levelSigns.well} ${levelLabels.well}, ${fleet}`
    : `${levelSigns[first.level]} ${first.headline}, ${fleet}`;
}

export function verdict(facts: PageFacts): Markup {
  const { first, names, running } = facts;
  const level = first?.level ?? "well";
  const areAll = running.size === names.size;
  const count = areAll ? "All" : `${running.size.toLocaleString("en")} of`;
  const runs = `${count} ${counted(names.size, "guest")} running`;
  const title = first === undefined ? `${runs}${areAll ? ", each on one host" : ""}` : first.headline;
  const beside =
    first === undefined
      ? html`<p class="quiet"><b>${formatDuration(quietSeconds(facts))}</b> without an outage</p>`
      : html`<p>${runs}.</p>`;
  return html`<section id="verdict" class="verdict ${level}" data-part>${icon(level)}
<div><div role="status"><p class="level">${levelLabels[level]}</p><h1>${title}</h1></div>${first === undefined ? html`<p>${votersText(facts)}</p>` : reasons(first)}</div>
<div class="act">${first !== undefined && commandBox(first)}${beside}</div></section>`;
}

function votersText({ status: { hosts, lease } }: PageFacts): string {
  const up = hosts.filter(({ state }) => state === "up").length;
  const answer = lease.voters_heard === 1 ? "responds" : "respond";
  const voters = `${lease.voters_heard} of ${counted(lease.voters_total, "voter")} ${answer}, ${lease.voters_needed} needed.`;
  return `${counted(up, "host")} up.${lease.held ? ` ${voters}` : ""}`;
}

function reasons({ lines, guests, what_to_do: remedy }: FindingItem): Markup {
  const shown = lines.slice(0, linesMax);
  const rest = Math.max(lines.length, guests.length) - shown.length;
  return html`${shown.map((line) => html`<p>${line}</p>`)}${rest > 0 && html`<p>and ${rest} more</p>`}<p>${prose(remedy)}</p>`;
}

export function furtherFindings({ findings, first }: PageFacts): Markup {
  const rest = findings.filter((finding) => finding !== first);
  const row = (finding: FindingItem) =>
    html`<li class="${finding.level}">${icon(finding.level)}<div><h2>${finding.headline}</h2><p><b>${levelLabels[finding.level]}.</b> ${finding.lines.slice(0, 1)}</p><p>${prose(finding.what_to_do)}</p></div>${commandBox(finding)}`;
  const more = rest.slice(shownMax);
  return html`<section id="more" data-part>${rest.length > 0 && html`<ul class="finds">${rest.slice(0, shownMax).map(row)}</ul>`}${
    more.length > 0 &&
    html`<details id="rest"><summary>${more.length} more</summary><ul class="finds">${more.map(row)}</ul></details>`
  }</section>`;
}

export function commandBox({ command, on }: Pick<FindingItem, "command" | "on">): Markup | undefined {
  if (command === undefined) return undefined;
  return html`<p class="do">${on !== undefined && html`<span>on ${on}</span> `}<code>${command}</code><button type="button" class="copy" data-copy="${command}">Copy</button></p>`;
}

/** Seconds since the last warning or error, as far back as the event logs reach. */
function quietSeconds({ entries, status }: PageFacts): number {
  const nowMs = Date.parse(status.at);
  const firstMs = entries.reduce((least, { ms }) => Math.min(least, ms), nowMs - status.up_seconds * 1000);
  const lastMs = entries.reduce((latest, { ms, level }) => (level === "info" ? latest : Math.max(latest, ms)), firstMs);
  return (nowMs - lastMs) / 1000;
}
