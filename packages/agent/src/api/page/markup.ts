/** Escapes every interpolated value except markup, because names and messages come from policy, guests and peers. */

import { redact } from "@berth/model";

export class Markup {
  readonly text: string;

  constructor(text: string) {
    this.text = text;
  }
}

/** `false` and `undefined` render as nothing. */
export type Part = string | number | false | undefined | Markup | readonly Part[];

const escapes: Readonly<Record<string, string>> = {
  "&": "&amp;",
  "<": "&lt;",
  ">": "&gt;",
  '"': "&quot;",
  "'": "&#39;",
};

export function escaped(raw: string): string {
  const text = redact(raw);
  return /[&<>"']/.test(text) ? text.replace(/[&<>"']/g, (character) => escapes[character] ?? "") : text;
}

function textOf(part: Part): string {
  if (part === undefined || part === false) return "";
  if (part instanceof Markup) return part.text;
  if (typeof part === "object") return part.map(textOf).join("");
  return escaped(String(part));
}

export function html(strings: TemplateStringsArray, ...parts: readonly Part[]): Markup {
  return new Markup(strings.reduce((all, string, index) => `${all}${textOf(parts[index - 1])}${string}`));
}

export function prose(sentence: string): Markup {
  const pieces = sentence.split("`");
  return html`${pieces.map((piece, index) => (index % 2 === 1 ? html`<code>${piece}</code>` : piece))}`;
}

export function icon(name: string): Markup {
  return html`<svg class="icon" width="24" height="24" fill="none" stroke="currentColor" aria-hidden="true"><use href="#i-${name}"/></svg>`;
}

/** One icon per finding level, so that color is never the only indicator. */
export const sprite = html`<svg class="sprite" width="0" height="0" aria-hidden="true">
<symbol id="i-well" viewBox="0 0 24 24"><circle cx="12" cy="12" r="11"/><path d="M6.5 12.5l3.8 3.8 7.2-8"/></symbol>
<symbol id="i-now" viewBox="0 0 24 24"><path d="M7.4 1h9.2L23 7.4v9.2L16.6 23H7.4L1 16.6V7.4z"/><path d="M12 6v7.5M12 17v.6"/></symbol>
<symbol id="i-today" viewBox="0 0 24 24"><path d="M12 1.5L23.5 22H.5z"/><path d="M12 9v6M12 18v.4"/></symbol>
<symbol id="i-itself" viewBox="0 0 24 24"><circle cx="12" cy="12" r="11"/><path d="M6.5 12a5.5 5.5 0 0 1 9.6-3.6L17.5 10M17.5 6v4h-4M17.5 12a5.5 5.5 0 0 1-9.6 3.6L6.5 14M6.5 18v-4h4"/></symbol>
<symbol id="i-note" viewBox="0 0 24 24"><circle cx="12" cy="12" r="11"/><path d="M12 11v6M12 6.6v.4"/></symbol>
</svg>`;

export function counted(count: number, noun: string): string {
  return `${count.toLocaleString("en")} ${noun}${count === 1 ? "" : "s"}`;
}
