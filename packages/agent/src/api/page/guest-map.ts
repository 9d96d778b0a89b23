/** Hosts are always in the same order, so that the layout stays familiar on a wall display. */

import { formatBytes } from "@berth/model";
import { isStarting } from "../../status/findings/guest-findings.ts";
import type { GuestItem, HostItem } from "../../status/items/status-items.ts";
import { counted, formatDuration, html, type Markup } from "./markup.ts";
import type { PageFacts } from "./page-facts.ts";

/**
 * Guest counts up to which names are shown in large or small type. Above `small`, only guests that are not running are
 * named.
 */
const sizes = { large: 60, small: 400 };
export const explainedMax = 20;

function appearance(copy: GuestItem): readonly [kind: string, word: string] {
  if (copy.duplicate) return ["twice", "split brain"];
  if (copy.condition !== undefined && copy.state !== "unknown")
    return [copy.state === "paused" ? "paused" : "off", copy.condition];
  if (copy.held_until !== undefined && copy.state === "off") return ["paused", "off, held"];
  if (copy.stopped !== undefined && copy.state === "off") return ["paused", "stopped"];
  if (copy.state === "running") return ["runs", ""];
  if (isStarting(copy)) return ["starts", "starting"];
  if (copy.state === "unknown") return ["unknown", "unknown"];
  return [copy.state === "paused" ? "paused" : "off", copy.state];
}

const { compare } = new Intl.Collator("en", { numeric: true });
const byName = (a: { readonly name: string }, b: { readonly name: string }): number => compare(a.name, b.name);

export function guestMap(facts: PageFacts): Markup {
  const { status, copies, names } = facts;
  const size = names.size > sizes.small ? "l" : names.size > sizes.large ? "m" : "s";
  const isLong = status.hosts.some(({ name }) => name.length > 6);
  const byHost = Map.groupBy(copies, ({ host }) => host);
  const nowhere = byHost.get(null) ?? [];
  const renderGuests = (hostCopies: readonly GuestItem[]) => {
    return (size === "l" ? hostCopies : [...hostCopies].sort(byName)).map((copy) =>
      renderGuest(copy, facts, size === "l"),
    );
  };
  const hosts = status.hosts.filter(({ hypervisor }) => hypervisor).sort(byName);
  const rows = hosts.map((host) => {
    const hostGuests = byHost.get(host.name) ?? [];
    const isUp = host.state === "up";
    return html`<tr class="${isUp ? "up" : "silent"}" role="row"><th scope="row" role="rowheader">${host.name}${host.self && html` <small>this page</small>`}<td role="cell" class="how">${hostState(host, facts, hostGuests.length)}<td role="cell"><ul class="quay">${renderGuests(hostGuests)}${!isUp && hostGuests.length === 0 && html`<li class="none">what runs here is unknown`}</ul>`;
  });
  return html`<div class="harbour"><form role="search"><label>Find a guest <input name="guest" type="search" autocomplete="off" spellcheck="false"></label></form>
<section id="map" data-part><div class="head"><h2>Where guests run</h2>${renderLegend(copies)}</div>
<table class="map ${size}${isLong && " long"}" role="table" aria-label="Guests by host"><thead role="rowgroup"><tr role="row"><th scope="col" role="columnheader">Host<th scope="col" role="columnheader">State<th scope="col" role="columnheader">Guests<tbody role="rowgroup">${
    nowhere.length > 0 &&
    html`<tr class="nowhere" role="row"><th scope="row" role="rowheader">no host<td role="cell" class="how">${counted(nowhere.length, "guest")}<td role="cell"><ul class="quay">${renderGuests(nowhere)}</ul>`
  }${rows}</table></section></div>`;
}

function renderGuest(copy: GuestItem, { names }: PageFacts, isCompact: boolean): Markup {
  const [kind, label] = appearance(copy);
  const note = label || (names.size <= sizes.large && copy.addresses?.[0]) || "";
  const text = html`${copy.name}${note !== "" && html` <small>${note}</small>`}`;
  // Running guests get minimal markup: with thousands of guests, every byte counts on a slow connection.
  if (isCompact && kind === "runs") return html`<li>${text}`;
  const target = names.size <= explainedMax ? `#why-${copy.name}` : `?guest=${encodeURIComponent(copy.name)}`;
  return html`<li${kind !== "runs" && html` class="${kind}"`}><a href="${target}">${text}</a>`;
}

const legend: Readonly<Record<string, string>> = { runs: "running", starts: "starting", twice: "in split brain" };

function renderLegend(copies: readonly GuestItem[]): Markup {
  const kinds = Map.groupBy(copies, (copy) => appearance(copy)[0]);
  return html`<ul class="key">${[...kinds].map(([kind, group]) => {
    const count = new Set(group.map(({ name }) => name)).size;
    return html`<li class="${kind}"><b>${count.toLocaleString("en")}</b> ${legend[kind] ?? kind}`;
  })}</ul>`;
}

/** Leases are renewed every second, so a countdown is shown only for an unreachable host. */
function hostState(host: HostItem, { status }: PageFacts, count: number): Markup {
  if (host.state !== "up") return unreachableState(host, status);
  const notes = [
    ...(host.held_until === undefined ? [] : ["held"]),
    ...(host.leased === false ? ["no lease"] : []),
    ...(host.cordoned ? ["cordoned"] : []),
    ...(host.draining === true ? [count > 0 ? "draining" : "drained"] : []),
    ...(host.hypervisor_up === false ? ["libvirt not responding"] : []),
  ];
  return html`${counted(count, "guest")}${notes.map((note) => html` <em>${note}</em>`)}${capacity(host)}`;
}

function capacity({ cpus, memory_bytes: total, memory_free_bytes: free }: HostItem): Markup | undefined {
  if (!cpus || !total || free === null) return undefined;
  return html` <span class="capacity">${counted(cpus, "CPU")}, ${formatBytes(free)} of ${formatBytes(total)} free</span>`;
}

function unreachableState(host: HostItem, status: PageFacts["status"]): Markup {
  const age = host.age_seconds;
  if (host.lease_extended) return html`<em>no peer connection</em> keeps its lease`;
  if (age === null) return html`never reached`;
  if (host.held_until !== undefined) return html`<em>unreachable ${formatDuration(age)}</em> held`;
  const { paused_after_seconds: pausedS = 0, free_after_seconds: freeS = 0, held } = status.lease;
  const stage = age < pausedS ? `lease expires in ${Math.ceil(pausedS - age)} s` : age < freeS ? "lease expired" : "";
  // A host on the minority side of a partition knows nothing about the other hosts' leases.
  const isCounted = stage !== "" && (held || !status.hypervisor_host);
  return html`<em>unreachable ${formatDuration(age)}</em>${isCounted && html` <meter min="0" max="${freeS}" value="${age}">${age} of ${freeS} s</meter> ${stage}`}`;
}
