/**
 * Explanations of guest placement. Each appears beside the map while the URL names its guest, which needs no script.
 */

import { shellWord } from "@berth/model";
import { explainedMax } from "./guest-map.ts";
import { html, type Markup } from "./markup.ts";
import type { PageFacts } from "./page-facts.ts";
import { act } from "./verdict.ts";

/** Maximum number of guests named in findings whose explanations are embedded in advance. */
const troubledMax = 6;
const signs = { yes: "✓", no: "✕", unknown: "?" } as const;

/** Renders the explanation of the requested guest and, in a small fleet, of all others. */
export function guestReasons(facts: PageFacts): Markup {
  const { asked, names, found } = facts;
  const troubled = found.flatMap(({ guests }) => guests).slice(0, troubledMax);
  const wanted = new Set([
    ...(asked === undefined ? [] : [asked]),
    ...(names.size <= explainedMax ? [...names, ...troubled] : []),
  ]);
  return html`<div id="whys" data-part>${[...wanted].map((name) => reason(name, facts, name === asked))}</div>`;
}

function reason(name: string, { explain, status, guests }: PageFacts, isAsked: boolean): Markup {
  const one = explain(name);
  if (one === undefined) return html``;
  const steps = one.steps.map(({ check, verdict, text }) => {
    const decides = check === one.decided_by && " decides";
    return html`<li class="${verdict}${decides}"><b>${signs[verdict]}<i>${verdict}</i></b> <span>${check}</span> ${text}`;
  });
  const addresses = guests.flatMap((copy) => (copy.name === name && copy.addresses) || []).join(", ");
  const command = `berth explain guest/${shellWord(name)}${one.host === status.host ? "" : ` --on ${one.host}`}`;
  return html`<section class="why${isAsked && " asked"}" id="why-${name}" tabindex="-1" aria-label="Why ${name} is where it is"><a class="close" href="${isAsked ? "?" : "#map"}">Close</a><h2>${name}</h2><p class="so">${one.conclusion}</p>${addresses !== "" && html`<p>Addresses: ${addresses}</p>`}<ol>${steps}</ol>${one.blind_spots.map((spot) => html`<p><small>${spot}</small></p>`)}${act({ command })}</section>`;
}
