/**
 * Renders the status page on the agent, without reading a clock or the network, so the browser needs no rendering code.
 * The page is complete without scripts; its script only refetches the URL and replaces the sections that changed.
 */

import { shellWord } from "@berth/model";
import { detailRows } from "../../status/views/details-text.ts";
import { explainedMax, guestMap } from "./guest-map.ts";
import { html, type Markup, sprite } from "./markup.ts";
import { type PageFacts, type PageInput, pageFacts } from "./page-facts.ts";
import { connectivity, pendingChanges, recentIncidents, replication } from "./side-sections.ts";
import { commandBox, furtherFindings, pageTitle, verdict } from "./verdict.ts";

const affectedMax = 6;
const eventsMax = 5;
const signs = { yes: "✓", no: "✕", unknown: "?" } as const;

const refreshSeconds = 5;

/** URLs of the style sheet and the script. They change with the content. */
export interface PageAssets {
  readonly style: string;
  readonly script: string;
}

export function statusPage(input: PageInput, { style, script }: PageAssets): string {
  const facts = pageFacts(input);
  const { fleet, host, at, release } = facts.status;
  return html`<!doctype html>\n<html lang="en"><head><meta charset="utf-8"><title>${pageTitle(facts)}</title><meta name="viewport" content="width=device-width"><meta name="color-scheme" content="light dark">\n<link rel="icon" href="data:,"><link rel="stylesheet" href="${style}"><script type="module" src="${script}"></script><noscript><meta http-equiv="refresh" content="${refreshSeconds}"></noscript></head><body>\n${sprite}<a class="skip" href="#map">Skip to the guest map</a>\n<header id="top" data-part><b>Berth</b> <span>fleet ${fleet}</span> <span>as seen from ${host}</span> <time datetime="${at}">${at.slice(11, 19)} UTC</time></header>\n<main>${verdict(facts)}\n${furtherFindings(facts)}\n<div class="cols">${guestMap(facts)}\n<div class="side">${recentIncidents(facts)}\n${replication(facts)}${connectivity(facts)}\n${pendingChanges(facts)}</div></div>\n${guestReasons(facts)}</main>\n<footer><p id="fresh" role="alert"></p><p>Read-only. <code>berth status</code> on this host shows the same information. Release ${release}</p></footer>\n</body></html>\n`
    .text;
}

/** An explanation appears beside the map while the URL names its guest, which needs no script. */
function guestReasons(facts: PageFacts): Markup {
  const { requestedGuest, names, findings } = facts;
  const affected = findings.flatMap(({ guests }) => guests).slice(0, affectedMax);
  const wanted = new Set([
    ...(requestedGuest === undefined ? [] : [requestedGuest]),
    ...(names.size <= explainedMax ? [...names, ...affected] : []),
  ]);
  return html`<div id="whys" data-part>${[...wanted].map((name) => reason(name, facts, name === requestedGuest))}</div>`;
}

function guestFacts(name: string, { details = [], eventsOf }: PageFacts): Markup {
  const rows = details.filter((each) => each.name === name).flatMap(detailRows);
  // An operator's events name people, and the page needs no login.
  const events =
    eventsOf?.(name)
      .filter(({ code }) => code !== "OPERATOR")
      .slice(-eventsMax)
      .reverse() ?? [];
  const list = (items: readonly (readonly [string, string])[]) =>
    html`<dl>${items.map(([term, text]) => html`<dt>${term}<dd>${text}`)}</dl>`;
  return html`${list(rows)}${events.length > 0 && html`<h3>Recent events (UTC)</h3>${list(events.map(({ at, text }) => [at.slice(11, 19), text]))}`}`;
}

function reason(name: string, facts: PageFacts, isRequested: boolean): Markup {
  const { explain, status, guests } = facts;
  const explanation = explain(name);
  if (explanation === undefined) return html``;
  const steps = explanation.steps.map(({ check, verdict, text }) => {
    const decides = check === explanation.decided_by && " decides";
    return html`<li class="${verdict}${decides}"><b>${signs[verdict]}<i>${verdict}</i></b> <span>${check}</span> ${text}`;
  });
  const addresses = guests.flatMap((copy) => (copy.name === name && copy.addresses) || []).join(", ");
  const command = `berth explain guest/${shellWord(name)}${explanation.host === status.host ? "" : ` --on ${explanation.host}`}`;
  return html`<section class="why${isRequested && " asked"}" id="why-${name}" tabindex="-1" aria-label="Why ${name} is where it is"><a class="close" href="${isRequested ? "?" : "#map"}">Close</a><h2>${name}</h2><p class="so">${explanation.conclusion}</p>${addresses !== "" && html`<p>Addresses: ${addresses}</p>`}${guestFacts(name, facts)}<h3>Checks</h3><ol>${steps}</ol>${explanation.blind_spots.map((spot) => html`<p><small>${spot}</small></p>`)}${commandBox({ command })}</section>`;
}
