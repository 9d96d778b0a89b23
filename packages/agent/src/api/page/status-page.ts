/**
 * Renders the status page on the agent, without reading a clock or the network, so the browser needs no rendering code.
 * The page is complete without scripts; its script only refetches the URL and replaces the sections that changed.
 */

import { actionSlot, card } from "./components.ts";
import { type DataTable, dataTable } from "./data-table.ts";
import { hostTable, operationTable, poolTable } from "./fleet-tables.ts";
import { guestPanel } from "./guest-panel.ts";
import { guestTable } from "./guest-table.ts";
import { periodChoice } from "./load-graphs.ts";
import { html, sprite } from "./markup.ts";
import type { PageFacts } from "./page-facts.ts";
import { connectivity, pendingChanges, recentIncidents, replication } from "./side-sections.ts";
import { findingList, pageTitle, verdict } from "./verdict.ts";

const refreshSeconds = 5;

/** URLs of the style sheet and the script. They change with the content. */
export interface PageAssets {
  readonly style: string;
  readonly script: string;
}

export function statusPage(facts: PageFacts, { style, script }: PageAssets): string {
  const { query, status } = facts;
  const { fleet, host, at, release } = status;
  const section = <Row>(title: string, data: DataTable<Row>) =>
    card(data.id, title, data.rows.length > 0 && dataTable(data, query));
  return html`<!doctype html>
<html lang="en"><head><meta charset="utf-8"><title>${pageTitle(facts)}</title><meta name="viewport" content="width=device-width"><meta name="color-scheme" content="light dark">
<link rel="icon" href="data:,"><link rel="stylesheet" href="${style}"><script type="module" src="${script}"></script><noscript><meta http-equiv="refresh" content="${refreshSeconds}"></noscript></head><body>
${sprite}<header><div id="top" data-part><h1 class="pf-v6-c-title pf-m-2xl">Fleet ${fleet}</h1><small>as seen from ${host} at <time datetime="${at}">${at.slice(11, 19)} UTC</time></small></div>
<form role="search"><span class="pf-v6-c-form-control"><input name="search" type="search" value="${query.get("search") ?? ""}" placeholder="Search all tables" aria-label="Search all tables" autocomplete="off" spellcheck="false"></span></form>
<p id="fresh" class="pf-v6-c-alert pf-m-danger pf-m-inline" role="alert"></p></header>
<main>${verdict(facts)}${findingList(facts)}
<div class="columns">${guestPanel(facts)}<div class="stack">${card("guests", "Guests", dataTable(guestTable(facts), query), [periodChoice(facts), actionSlot("guest", ["Create", "Import", "Former guests"])])}
${section("Hosts", hostTable(facts))}${section("Pools", poolTable(facts))}${section("Jobs and operations", operationTable(facts))}
${recentIncidents(facts)}${replication(facts)}${pendingChanges(facts)}${connectivity(facts)}</div></div></main>
<footer><small>Berth ${release}. <code>berth status</code> on this host shows the same information.</small></footer>
</body></html>
`.text;
}
