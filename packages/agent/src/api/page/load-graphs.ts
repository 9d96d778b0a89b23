import { formatBytes } from "@berth/model";
import { type Graphed, graphed, type Series, type Usage } from "../../load/load-history.ts";
import { type Column, linkTo } from "./data-table.ts";
import { html, type Markup, type Part } from "./markup.ts";
import type { PageFacts } from "./page-facts.ts";
import { type GraphPeriod, graphPeriods } from "./recent-load.ts";

const perSecond = (bytes: number) => `${formatBytes(bytes)}/s`;

/** A graph's scale reaches at least `topMin`, so that the noise of an idle guest stays flat. */
const figures: Readonly<Record<Graphed, { title: string; topMin: number; format(value: number): string }>> = {
  cpus_used: { title: "CPU", topMin: 1, format: (used) => `${used.toFixed(used < 10 ? 2 : 0)} CPUs` },
  memory_used_bytes: { title: "Memory", topMin: 2 ** 20, format: formatBytes },
  disk_bytes_per_second: { title: "Disk", topMin: 2 ** 20, format: perSecond },
  network_bytes_per_second: { title: "Network", topMin: 2 ** 17, format: perSecond },
};

const height = 40;

const peakOf = (points: Series[Graphed]) => Math.max(...points.map((point) => point ?? -1));

/** Draws nothing without a sample. @param capacity the top of the scale, unless the peak is higher */
export function graph(series: Series | undefined, field: Graphed, period: GraphPeriod, capacity = 0): Markup | false {
  const points = series?.[field] ?? [];
  const peak = peakOf(points);
  if (peak < 0) return false;
  const { title, topMin, format } = figures[field];
  const top = Math.max(peak, capacity, topMin);
  // Each run of samples is one outline. Its base lies below the picture, so that only its top shows as a line.
  const path = points.map((point, at) => {
    if (point === null) return "";
    const y = Math.round(height - 1 - ((height - 3) * point) / top);
    const [isFirst, isLast] = [at - 1, at + 1].map((beside) => (points[beside] ?? null) === null);
    return `${isFirst ? `M${at} ${height + 2}V${y}L` : " "}${at + 1} ${y}${isLast ? `V${height + 2}` : ""}`;
  });
  const text = `${title} in the last ${period}: up to ${format(peak)}`;
  return html`<span class="graph" role="img" title="${text}"><svg viewBox="0 0 ${points.length} ${height}" preserveAspectRatio="none" aria-hidden="true"><path d="${path.join("")}"/></svg></span>`;
}

export interface Measured {
  readonly latest: Usage | undefined;
  readonly series: Series | undefined;
  /** The top of a graph's scale, where there is a natural one. */
  readonly capacities?: Partial<Record<Graphed, number | undefined>>;
}

/** A column with the graph of a figure above its value in the last minute. */
export function loadColumn<Row>(
  field: Graphed,
  period: GraphPeriod,
  measure: (row: Row) => Measured,
  title = figures[field].title,
): Column<Row> {
  return {
    title,
    value: (row) => measure(row).latest?.[field] ?? -1,
    cell(row) {
      const { latest, series, capacities } = measure(row);
      const value = latest?.[field] ?? null;
      return html`${graph(series, field, period, capacities?.[field])}${value !== null && html`<small>${figures[field].format(value)}</small>`}`;
    },
  };
}

/** Larger graphs of all figures, each with its peak. */
export function graphGrid({ series, capacities }: Omit<Measured, "latest">, period: GraphPeriod): Part {
  const drawn = graphed.flatMap((field) => {
    const picture = graph(series, field, period, capacities?.[field]);
    if (picture === false) return [];
    const { title, format } = figures[field];
    return html`<figure>${picture}<figcaption>${title} <small>up to ${format(peakOf(series?.[field] ?? []))}</small></figcaption></figure>`;
  });
  return (
    drawn.length > 0 &&
    html`<h3 class="pf-v6-c-title pf-m-md">Load in the last ${period}</h3><div class="graphs">${drawn}</div>`
  );
}

export function periodChoice({ load, query }: PageFacts): Part {
  const choices = Object.keys(graphPeriods).map((period, at) => {
    const link = linkTo(query, { graphs: at === 0 ? "" : period });
    const choice = period === load.period ? html`<b>${period}</b>` : html`<a href="${link}">${period}</a>`;
    return html`${at > 0 && " | "}${choice}`;
  });
  return load.hosts.size > 0 && html`<small class="period">Graphs of the last ${choices}</small>`;
}
