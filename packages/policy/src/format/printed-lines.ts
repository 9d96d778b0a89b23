/** An output line. `text` excludes the indentation. */
export interface PrintedLine {
  readonly indent: number;
  readonly text: string;
  /** Widths of the tokens to align: an attribute name, or a promiser and an attribute name. */
  readonly columns: readonly number[];
  readonly comment?: string;
}

/** Columns whose widths differ by more than this are not aligned, because the gaps would be too wide. */
const spreadMax = 24;

export function joinLines(lines: readonly PrintedLine[]): string {
  const aligned = groupsOf(lines, (a, b) => a.columns.length > 0 && a.columns.length === b.columns.length).flatMap(
    inColumns,
  );
  const commented = groupsOf(aligned, (a, b) => a.comment !== undefined && b.comment !== undefined).flatMap(
    withComments,
  );
  const text = commented
    .map(({ indent, text: line }) => (line === "" ? "" : `${" ".repeat(indent)}${line}`))
    .join("\n");
  return text === "" ? "" : `${text}\n`;
}

/** Groups consecutive related lines with equal indentation. A multi-line string ends its group. */
function groupsOf(
  lines: readonly PrintedLine[],
  belong: (a: PrintedLine, b: PrintedLine) => boolean,
): readonly (readonly PrintedLine[])[] {
  const groups: PrintedLine[][] = [];
  for (const line of lines) {
    const group = groups.at(-1);
    const before = group?.at(-1);
    const isNext = before !== undefined && before.indent === line.indent && !before.text.includes("\n");
    if (isNext && belong(before, line)) group?.push(line);
    else groups.push([line]);
  }
  return groups;
}

function inColumns(group: readonly PrintedLine[]): readonly PrintedLine[] {
  const count = group[0]?.columns.length ?? 0;
  let lines = group;
  for (let column = count - 1; column >= 0; column -= 1) {
    const widths = group.map(({ columns }) => columns[column] ?? 0);
    const widest = Math.max(...widths);
    if (widest - Math.min(...widths) > spreadMax) continue;
    lines = lines.map((line, index) => {
      const start = (group[index]?.columns ?? []).slice(0, column).reduce((sum, width) => sum + width + 1, 0);
      const end = start + (widths[index] ?? 0);
      return { ...line, text: line.text.slice(0, end).padEnd(start + widest) + line.text.slice(end) };
    });
  }
  return lines;
}

function withComments(group: readonly PrintedLine[]): readonly PrintedLine[] {
  const widths = group.map(({ text }) => lastLineOf(text).length);
  const widest = Math.max(...widths);
  const isSpread = widest - Math.min(...widths) > 2 * spreadMax;
  return group.map((line, index) => {
    if (line.comment === undefined) return line;
    const gap = isSpread ? 0 : widest - (widths[index] ?? 0);
    return { ...line, text: `${line.text}${" ".repeat(gap + 2)}${line.comment}` };
  });
}

function lastLineOf(text: string): string {
  return text.slice(text.lastIndexOf("\n") + 1);
}
