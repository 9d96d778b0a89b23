/** An explanation appears beside the map while the URL names its guest, which needs no script. */

import { shellWord } from "@berth/model";
import { explainedMax } from "./guest-map.ts";
import { html, type Markup } from "./markup.ts";
import type { PageFacts } from "./page-facts.ts";
import { commandBox } from "./verdict.ts";

const affectedMax = 6;
const signs = { yes: "✓", no: "✕", unknown: "?" } as const;

export function guestReasons(facts: PageFacts): Markup {
  const { requestedGuest, names, findings } = facts;
  const affected = findings.flatMap(({ guests }) => guests).slice(0, affectedMax);
  const wanted = new Set([
    ...(requestedGuest === undefined ? [] : [requestedGuest]),
    ...(names.size <= explainedMax ? [...names, ...affected] : []),
  ]);
  return html`<div id="whys" data-part>${[...wanted].map((name) => reason(name, facts, name === requestedGuest))}</div>`;
}

function reason(name: string, { explain, status, guests }: PageFacts, isRequested: boolean): Markup {
  const explanation = explain(name);
  if (explanation === undefined) return html``;
  const steps = explanation.steps.map(({ check, verdict, text }) => {
    const decides = check === explanation.decided_by && " decides";
    return html`<li class="${verdict}${decides}"><b>${signs[verdict]}<i>${verdict}</i></b> <span>${check}</span> ${text}`;
  });
  const addresses = guests.flatMap((copy) => (copy.name === name && copy.addresses) || []).join(", ");
  const command = `berth explain guest/${shellWord(name)}${explanation.host === status.host ? "" : ` --on ${explanation.host}`}`;
  return html`<section class="why${isRequested && " asked"}" id="why-${name}" tabindex="-1" aria-label="Why ${name} is where it is"><a class="close" href="${isRequested ? "?" : "#map"}">Close</a><h2>${name}</h2><p class="so">${explanation.conclusion}</p>${addresses !== "" && html`<p>Addresses: ${addresses}</p>`}<ol>${steps}</ol>${explanation.blind_spots.map((spot) => html`<p><small>${spot}</small></p>`)}${commandBox({ command })}</section>`;
}
