/**
 * The agent searches, sorts and pages each table by the query of the URL. So a table needs no script, and a page of a
 * large fleet is no larger than that of a small one.
 */
import { table } from "./components.ts";
import { html, type Markup, type Part } from "./markup.ts";

export interface Column<Row> {
  readonly title: string;
  /** Rows are sorted by this value. A text is also searched. */
  readonly value: (row: Row) => string | number;
  readonly cell?: (row: Row) => Part;
}

export interface DataTable<Row> {
  /** Names the query's parameters for the order, as in `guests=-Memory`, and the page, as in `guests-page=2`. */
  readonly id: string;
  readonly columns: readonly Column<Row>[];
  readonly rows: readonly Row[];
  readonly actions?: (row: Row) => Part;
}

const pageSize = 25;
export const { compare: compareNames } = new Intl.Collator("en", { numeric: true });

/** An empty value removes its parameter. */
export function linkTo(query: URLSearchParams, changes: Readonly<Record<string, string>>): string {
  const entries = Object.entries({ ...Object.fromEntries(query), ...changes });
  return `?${new URLSearchParams(entries.filter(([, value]) => value !== ""))}`;
}

export function selectRows<Row>({ id, columns, rows }: DataTable<Row>, query: URLSearchParams) {
  const words = query.get("search")?.toLowerCase().match(/\S+/g) ?? [];
  const matches = (row: Row) => {
    const text = columns
      .map(({ value }) => value(row))
      .filter((value) => typeof value === "string")
      .join(" ")
      .toLowerCase();
    return words.every((word) => text.includes(word));
  };
  let found = words.length === 0 ? rows : rows.filter(matches);
  const order = query.get(id) ?? "";
  const [sorted, sign] = [
    columns.find(({ title }) => title === order.replace(/^-/, "")),
    order.startsWith("-") ? -1 : 1,
  ];
  if (sorted !== undefined)
    found = found
      .map((row) => [sorted.value(row), row] as const)
      .sort(([a], [b]) => sign * (typeof a === "number" ? a - Number(b) : compareNames(a, String(b))))
      .map(([, row]) => row);
  const pages = Math.ceil(found.length / pageSize);
  const page = Math.max(1, Math.min(pages, Math.floor(Number(query.get(`${id}-page`))) || 1));
  return { shown: found.slice((page - 1) * pageSize, page * pageSize), count: found.length, page, pages, sorted, sign };
}

export function dataTable<Row>(data: DataTable<Row>, query: URLSearchParams): Markup {
  const { id, columns, rows, actions } = data;
  const { shown, count, page, pages, sorted, sign } = selectRows(data, query);
  if (count === 0) return html`<p>${rows.length === 0 ? `The fleet has no ${id}.` : `No ${id} match the search.`}</p>`;
  const headings = columns.map(({ title }) => {
    const direction = title === sorted?.title && (sign > 0 ? "ascending" : "descending");
    const link = linkTo(query, { [id]: direction === "ascending" ? `-${title}` : title, [`${id}-page`]: "" });
    return html`<th class="pf-v6-c-table__th pf-v6-c-table__sort${direction && " pf-m-selected"}" scope="col" aria-sort="${direction || "none"}"><a class="pf-v6-c-table__button" href="${link}">${title} <span class="pf-v6-c-table__sort-indicator" aria-hidden="true">${direction ? (sign > 0 ? "↑" : "↓") : "↕"}</span></a>`;
  });
  const cells = (row: Row) => [
    ...columns.map(({ value, cell = value }) => cell(row)),
    ...(actions ? [actions(row)] : []),
  ];
  const turn = (to: number, text: string) =>
    to < 1 || to > pages
      ? html`<span></span>`
      : html`<a href="${linkTo(query, { [`${id}-page`]: String(to) })}">${text}</a>`;
  const range = `${(page - 1) * pageSize + 1} to ${Math.min(count, page * pageSize)} of ${count.toLocaleString("en")}`;
  return html`${table(`Table of ${id}`, actions ? [...headings, html`<td>`] : headings, shown.map(cells))}${
    pages > 1 &&
    html`<nav aria-label="Pages of ${id}">${turn(page - 1, "Previous")}<span>${range}</span>${turn(page + 1, "Next")}</nav>`
  }`;
}
