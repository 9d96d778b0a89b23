/**
 * HTML templating that escapes every interpolated value except other markup. Names and messages come from policy,
 * guests and other hosts, and a browser must only ever treat them as text.
 */

import { redact } from "@berth/model";

/** An HTML fragment produced by {@link html}. */
export class Markup {
  readonly text: string;

  constructor(text: string) {
    this.text = text;
  }
}

/**
 * A value that can be interpolated: text (escaped), markup, or a list of them. `false` and `undefined` render as
 * nothing.
 */
export type Part = string | number | false | undefined | Markup | readonly Part[];

const escapes: Readonly<Record<string, string>> = {
  "&": "&amp;",
  "<": "&lt;",
  ">": "&gt;",
  '"': "&quot;",
  "'": "&#39;",
};

/** Redacts secrets and escapes text for use in element content or a quoted attribute. */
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

/** Template tag that builds an HTML fragment. */
export function html(strings: TemplateStringsArray, ...parts: readonly Part[]): Markup {
  return new Markup(strings.reduce((all, string, index) => `${all}${textOf(parts[index - 1])}${string}`));
}

/** Renders a sentence, with backtick-quoted commands as `<code>`. */
export function prose(sentence: string): Markup {
  const pieces = sentence.split("`");
  return html`${pieces.map((piece, index) => (index % 2 === 1 ? html`<code>${piece}</code>` : piece))}`;
}

/** Renders an icon from {@link sprite}. */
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

/** Formats a duration in a single unit, such as `2 min`. */
export function formatDuration(seconds: number): string {
  const whole = Math.max(0, Math.round(seconds));
  if (whole < 60) return `${whole} s`;
  if (whole < 3600) return `${Math.floor(whole / 60)} min`;
  return whole < 172_800 ? `${Math.floor(whole / 3600)} h` : `${Math.floor(whole / 86_400)} days`;
}

/** Formats a count with its noun, such as `1,960 guests`. */
export function counted(count: number, noun: string): string {
  return `${count.toLocaleString("en")} ${noun}${count === 1 ? "" : "s"}`;
}
