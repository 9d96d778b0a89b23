/**
 * One agent's answers as a page. No clock, no network: the agent sends it ready-made, and a browser needs no second copy of this. Whole without
 * scripts; the one that comes with it fetches the same address again and puts in what differs.
 */
import { guestMap } from "./guest-map.ts";
import { guestReasons } from "./guest-reasons.ts";
import { html, sprite } from "./markup.ts";
import { type PageInput, pageFacts } from "./page-facts.ts";
import { replication, waitingChanges, whatHappened, whoHearsWhom } from "./side-parts.ts";
import { furtherFindings, pageTitle, verdict } from "./verdict.ts";

/** Without scripts the browser loads the page anew this often, in seconds. */
const refreshSeconds = 5;

/** Where style and script are; their addresses change with their content. */
export interface PageParts {
  readonly style: string;
  readonly script: string;
}

/** @returns the document */
export function statusPage(input: PageInput, { style, script }: PageParts): string {
  const facts = pageFacts(input);
  const { fleet, host, at, release } = facts.status;
  return html`<!doctype html>\n<html lang="en"><head><meta charset="utf-8"><title>${pageTitle(facts)}</title><meta name="viewport" content="width=device-width"><meta name="color-scheme" content="light dark">\n<link rel="icon" href="data:,"><link rel="stylesheet" href="${style}"><script type="module" src="${script}"></script><noscript><meta http-equiv="refresh" content="${refreshSeconds}"></noscript></head><body>\n${sprite}<a class="skip" href="#map">Skip to the guest map</a>\n<header id="top" data-part><b>Berth</b> <span>fleet ${fleet}</span> <span>as seen from ${host}</span> <time datetime="${at}">${at.slice(11, 19)} UTC</time></header>\n<main>${verdict(facts)}\n${furtherFindings(facts)}\n<div class="cols">${guestMap(facts)}\n<div class="side">${whatHappened(facts)}\n${replication(facts)}${whoHearsWhom(facts)}\n${waitingChanges(facts)}</div></div>\n${guestReasons(facts)}</main>\n<footer><p id="fresh" role="alert"></p><p>Read-only. <code>berth status</code> on this host shows the same information. Release ${release}</p></footer>\n</body></html>\n`
    .text;
}
