/**
 * Tables without borders: columns stand two blanks apart, the last one is not padded, so that lines end where their
 * text ends and `awk` finds the first column by its number.
 */
import { colourOf, type Painter } from "./colour.ts";
import { printable } from "./printable.ts";

export interface Column<T> {
  /** Upper case, as shown. */
  readonly title: string;
  readonly cell: (item: T) => string;
  /** Shown by `-o wide` only. @default false */
  readonly wide?: boolean;
  /** Cells are states, outcomes or severities and get their colour. @default false */
  readonly coloured?: boolean;
}

export interface TableOptions {
  readonly wide: boolean;
  readonly headers: boolean;
  readonly paint: Painter;
  /** Of the terminal: long cells go on in the next line. @default a row is one line, as `grep` needs it */
  readonly room?: number | undefined;
}

/** @returns the lines of the table, each ended by a line feed; empty for no items */
export function renderTable<T>(columns: readonly Column<T>[], items: readonly T[], options: TableOptions): string {
  if (items.length === 0) return "";
  const shown = columns.filter((column) => options.wide || column.wide !== true);
  const rows = items.map((item) => shown.map((column) => printable(column.cell(item))));
  const whole = shown.map((column, index) =>
    rows.reduce((widest, row) => Math.max(widest, width(row[index] ?? "")), options.headers ? width(column.title) : 0),
  );
  const titles = shown.map((column) => column.title);
  const widths = options.room === undefined ? whole : narrowed(whole, titles, rows, options.room);
  const line = (cells: readonly string[], paintCell: (text: string, index: number) => string): string =>
    cells
      .map((cell, index) => {
        const gap = index === cells.length - 1 ? "" : " ".repeat((widths[index] ?? 0) - width(cell) + 2);
        return paintCell(cell, index) + gap;
      })
      .join("")
      .trimEnd();
  const lines = (widths === whole ? rows : rows.flatMap((row) => folded(row, widths))).map((row) =>
    line(row, (text, index) => options.paint(shown[index]?.coloured === true ? colourOf(text) : undefined, text)),
  );
  if (options.headers) lines.unshift(line(titles, (text) => options.paint("bold", text)));
  return lines.map((text) => `${text}\n`).join("");
}

/** Takes from the widest column until all fit, but breaks no word: a name must stay as it is typed. */
function narrowed(
  whole: readonly number[],
  titles: readonly string[],
  rows: readonly string[][],
  room: number,
): readonly number[] {
  let over = whole.reduce((sum, one) => sum + one + 2, -2) - room;
  if (over <= 0) return whole;
  const columns = whole.map((now, index) => {
    const words = rows.flatMap((row) => row[index]?.split(" ") ?? []);
    return { now, least: words.reduce((most, word) => Math.max(most, width(word)), width(titles[index] ?? "")) };
  });
  for (; over > 0; over -= 1) {
    const [widest] = columns.filter(({ now, least }) => now > least).sort((a, b) => b.now - a.now);
    // It fits in no way: the terminal's own line breaks are then the lesser harm.
    if (widest === undefined) return whole;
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

/** Columns that a text takes, counted in code points: names are ASCII nearly always, and never wider than that. */
function width(text: string): number {
  let count = 0;
  for (const _ of text) count += 1;
  return count;
}
