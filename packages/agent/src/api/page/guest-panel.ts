import { shellWord } from "@berth/model";
import { detailRows } from "../../status/views/details-text.ts";
import { actionSlot, card, commandBox, descriptions, label } from "./components.ts";
import { linkTo } from "./data-table.ts";
import { guestActions, measuredOf } from "./guest-table.ts";
import { graphGrid } from "./load-graphs.ts";
import { html, type Markup, prose } from "./markup.ts";
import type { PageFacts } from "./page-facts.ts";

const eventsMax = 5;
const tones = { yes: "success", no: "danger", unknown: "warning" } as const;

/** Shows the guest that the URL names. */
export function guestPanel(facts: PageFacts): Markup {
  const { query, status, guests, details } = facts;
  const name = query.get("guest") ?? "";
  const explanation = name === "" ? undefined : facts.explain(name);
  if (explanation === undefined) return card("guest", name, false);
  const copies = guests.filter((copy) => copy.name === name);
  const [addresses, hardware] = [copies.flatMap((copy) => copy.addresses ?? []).join(", "), details.get(name)];
  const rows = [
    ...(hardware ? detailRows(hardware) : []),
    ...(addresses === "" ? [] : [["Addresses", addresses] as const]),
  ];
  const events = facts.eventsOf(name).slice(-eventsMax).reverse();
  const command = `berth explain guest/${shellWord(name)}${explanation.host === status.host ? "" : ` --on ${explanation.host}`}`;
  const content = html`<p class="conclusion">${explanation.conclusion}</p>${actionSlot(name, copies[0] ? guestActions(copies[0], facts) : [])}${descriptions(rows)}${copies[0] && graphGrid(measuredOf(copies[0], facts), facts.load.period)}
<h3 class="pf-v6-c-title pf-m-md">Recent events (UTC)</h3>${events.length === 0 ? html`<p>There are none.</p>` : descriptions(events.map(({ at, text }) => [at.slice(11, 19), prose(text)]))}
<details${explanation.runs !== "yes" && html` open`}><summary>Checks</summary>${descriptions(explanation.steps.map(({ check, verdict, text }) => [check, html`${label(tones[verdict], verdict)}${prose(text)}`]))}${explanation.blind_spots.map((spot) => html`<p><small>${spot}</small></p>`)}${commandBox({ command })}</details>`;
  return card("guest", name, content, html`<a class="close" href="${linkTo(query, { guest: "" })}">Close</a>`);
}
