/** Tables have no borders or trailing spaces, so that tools such as `awk` can read them. */
import { colorOf, type Painter } from "./color.ts";
import { printable } from "./printable.ts";

export interface Column<T> {
  readonly title: string;
  readonly cell: (item: T) => string;
  /** Shown only with `-o wide`. @default false */
  readonly wide?: boolean;
  /** Shown only if some cell is not a dash. @default false */
  readonly ifAny?: boolean;
  /** Whether the cells are states, outcomes or severities, which are colored. @default false */
  readonly colored?: boolean;
  /** A cell that is wider than this shifts the rest of its own row, and widens no other. @default no limit */
  readonly paddedMax?: number;
}

export interface TableOptions {
  readonly wide: boolean;
  readonly headers: boolean;
  readonly paint: Painter;
  /** Terminal width at which long cells wrap. @default no wrapping, so that `grep` sees one line per row */
  readonly maxWidth?: number | undefined;
}

export function renderTable<T>(columns: readonly Column<T>[], items: readonly T[], options: TableOptions): string {
  if (items.length === 0) return "";
  const shown = columns.filter(
    ({ wide, ifAny, cell }) => (options.wide || !wide) && (!ifAny || items.some((item) => cell(item) !== "-")),
  );
  const rows = items.map((item) => shown.map((column) => printable(column.cell(item))));
  const fullWidths = shown.map((column, index) =>
    rows.reduce((widest, row) => Math.max(widest, width(row[index] ?? "")), options.headers ? width(column.title) : 0),
  );
  const titles = shown.map((column) => column.title);
  const widths = options.maxWidth === undefined ? fullWidths : narrowed(fullWidths, titles, rows, options.maxWidth);
  // The lines of a folded cell must stay in their column.
  const padded = widths === fullWidths ? widths.map((one, at) => Math.min(one, shown[at]?.paddedMax ?? one)) : widths;
  const line = (cells: readonly string[], paintCell: (text: string, index: number) => string): string =>
    cells
      .map((cell, index) => {
        const gap = index === cells.length - 1 ? "" : " ".repeat(Math.max(0, (padded[index] ?? 0) - width(cell)) + 2);
        return paintCell(cell, index) + gap;
      })
      .join("")
      .trimEnd();
  const lines = (widths === fullWidths ? rows : rows.flatMap((row) => folded(row, widths))).map((row) =>
    line(row, (text, index) => options.paint(shown[index]?.colored === true ? colorOf(text) : undefined, text)),
  );
  if (options.headers) lines.unshift(line(titles, (text) => options.paint("bold", text)));
  return lines.map((text) => `${text}\n`).join("");
}

/** Narrows the widest columns until the table fits. Words are never split, so that names stay intact. */
function narrowed(
  fullWidths: readonly number[],
  titles: readonly string[],
  rows: readonly string[][],
  maxWidth: number,
): readonly number[] {
  let over = fullWidths.reduce((sum, one) => sum + one + 2, -2) - maxWidth;
  if (over <= 0) return fullWidths;
  const columns = fullWidths.map((now, index) => {
    const words = rows.flatMap((row) => row[index]?.split(" ") ?? []);
    return { now, least: words.reduce((longest, word) => Math.max(longest, width(word)), width(titles[index] ?? "")) };
  });
  for (; over > 0; over -= 1) {
    const [widest] = columns.filter(({ now, least }) => now > least).sort((a, b) => b.now - a.now);
    // The table cannot fit, so leave the wrapping to the terminal.
    if (widest === undefined) return fullWidths;
    widest.now -= 1;
  }
  return columns.map(({ now }) => now);
}

function folded(row: readonly string[], widths: readonly number[]): string[][] {
  const cells = row.map(
    (cell, index) => cell.match(new RegExp(`[^ ].{0,${Math.max(0, (widths[index] ?? 0) - 1)}}(?= |$)`, "gsu")) ?? [],
  );
  const length = Math.max(1, ...cells.map((parts) => parts.length));
  return Array.from({ length }, (_, line) => cells.map((parts) => parts[line] ?? ""));
}

/** Approximates display width by counting code points, which suffices because names are almost always ASCII. */
function width(text: string): number {
  let count = 0;
  for (const _ of text) count += 1;
  return count;
}
