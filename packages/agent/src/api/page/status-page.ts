/**
 * Renders the status page on the agent, without reading a clock or the network, so the browser needs no rendering code.
 * The page is complete without scripts; its script only refetches the URL and replaces the sections that changed.
 */
import { guestMap } from "./guest-map.ts";
import { guestReasons } from "./guest-reasons.ts";
import { html, sprite } from "./markup.ts";
import { type PageInput, pageFacts } from "./page-facts.ts";
import { connectivity, pendingChanges, recentIncidents, replication } from "./side-sections.ts";
import { furtherFindings, pageTitle, verdict } from "./verdict.ts";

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
