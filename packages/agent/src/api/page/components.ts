/** The markup of PatternFly's components. */
import { html, type Markup, type Part } from "./markup.ts";

export type Tone = "success" | "danger" | "warning" | "info" | "neutral";

const colors = { success: "green", danger: "red", warning: "yellow", info: "blue", neutral: "filled" };

export function label(tone: Tone, text: Part): Markup {
  return html`<span class="pf-v6-c-label pf-m-compact pf-m-${colors[tone]}"><span class="pf-v6-c-label__content">${text}</span></span> `;
}

export function bar(fraction: number, text: string, isLow = false): Markup {
  const percent = Math.round(100 * Math.max(0, Math.min(1, fraction)));
  // The content policy allows no style attribute, so the indicator's width is that of an image.
  return html`<div class="pf-v6-c-progress pf-m-sm pf-m-singleline${isLow && " pf-m-warning"}"><div class="pf-v6-c-progress__bar" role="meter" aria-label="${text}" aria-valuenow="${percent}"><svg class="pf-v6-c-progress__indicator" width="${percent}%" aria-hidden="true"></svg></div></div><small>${text}</small>`;
}

/** A card without content stays in the page, hidden, so that a refresh can fill it. */
export function card(id: string, title: string, content: Markup | false, actions?: Part): Markup {
  if (content === false) return html`<section id="${id}" data-part hidden></section>`;
  return html`<section id="${id}" class="pf-v6-c-card pf-m-compact" data-part><div class="pf-v6-c-card__header"><h2 class="pf-v6-c-title pf-m-lg">${title}</h2>${actions}</div><div class="pf-v6-c-card__body">${content}</div></section>`;
}

export function heading(title: Part): Markup {
  return html`<th class="pf-v6-c-table__th" scope="col">${title}`;
}

export function table(name: string, headings: readonly Markup[], rows: readonly (readonly Part[])[]): Markup {
  const body = rows.map(
    ([first, ...rest]) =>
      html`<tr class="pf-v6-c-table__tr"><th class="pf-v6-c-table__th" scope="row">${first}${rest.map((cell) => html`<td class="pf-v6-c-table__td">${cell}`)}`,
  );
  return html`<div class="scrolls" role="region" aria-label="${name}" tabindex="0"><table class="pf-v6-c-table pf-m-compact"><thead class="pf-v6-c-table__thead"><tr class="pf-v6-c-table__tr">${headings}<tbody class="pf-v6-c-table__tbody">${body}</table></div>`;
}

export function descriptions(items: readonly (readonly [term: Part, text: Part])[]): Markup {
  const groups = items.map(
    ([term, text]) =>
      html`<div class="pf-v6-c-description-list__group"><dt class="pf-v6-c-description-list__term">${term}</dt><dd class="pf-v6-c-description-list__description">${text}</dd></div>`,
  );
  return html`<dl class="pf-v6-c-description-list pf-m-horizontal pf-m-compact">${groups}</dl>`;
}

export function commandBox({ command, on }: { readonly command?: string | undefined; readonly on?: string }): Part {
  return (
    command !== undefined &&
    html`<p class="do">${on !== undefined && `on ${on} `}<code>${command}</code> <button type="button" class="copy pf-v6-c-button pf-m-link pf-m-inline" data-copy="${command}">Copy</button></p>`
  );
}

/** An empty place, which Cockpit's page fills with buttons for those of these actions that the user may take. */
export function actionSlot(subject: string, actions: readonly (string | false)[]): Markup {
  return html`<div class="actions" data-subject="${subject}" data-actions="${actions.filter(Boolean).join()}"></div>`;
}
