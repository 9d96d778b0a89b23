/** RFC 4180, but with any line ending (cf-agent requires CRLF), so that it does not matter what saved the file. */
export function parseCsv(text: string): string[][] {
  const { separator, start } = separatorOf(text);
  const rows = rowsOf(text, start, separator);
  // Drop trailing blank lines from editors and trailing empty rows from spreadsheets.
  return rows.slice(0, rows.findLastIndex((row) => !isBlank(row)) + 1);
}

/** Returns the line number of the first blank row that is not at the end of the file. */
export function blankRowLine(text: string): number | undefined {
  let line = separatorOf(text).start === 0 ? 1 : 2;
  for (const row of parseCsv(text)) {
    if (isBlank(row)) return line;
    line += row.join(",").split(/\r\n|\n|\r/).length;
  }
  return undefined;
}

function isBlank(row: readonly string[]): boolean {
  return row.every((field) => field.trim() === "");
}

export interface CsvSeparator {
  readonly separator: string;
  readonly start: number;
}

const otherSeparators = [";", "\t"] as const;

/**
 * Detects the field separator. Spreadsheets use semicolons in locales with a decimal comma, and tabs for "Unicode
 * text"; some declare it in a first line such as `sep=;`. An undeclared separator is assumed only if the first row has
 * no comma and all rows have the same number of fields, at least two.
 */
export function separatorOf(text: string): CsvSeparator {
  const stated = /^sep=([,;\t])(?:\r\n|\n|\r)/.exec(text);
  if (stated?.[1] !== undefined) return { separator: stated[1], start: stated[0].length };
  const heading = /^[^\r\n]*/.exec(text)?.[0] ?? "";
  const separator = otherSeparators.find((each) => heading.includes(each) && !heading.includes(","));
  if (separator === undefined) return { separator: ",", start: 0 };
  const rows = rowsOf(text, 0, separator).filter((row) => !isBlank(row));
  const isTable = rows.every((row) => row.length === rows[0]?.length);
  return { separator: isTable ? separator : ",", start: 0 };
}

function rowsOf(text: string, start: number, separator: string): string[][] {
  const rows: string[][] = [];
  let row: string[] = [];
  let at = start;
  while (at < text.length) {
    const { value, end } = fieldAt(text, at, separator);
    row.push(value);
    at = end + 1;
    if (text[end] === separator) {
      if (at < text.length) continue;
      row.push("");
    }
    if (text.startsWith("\r\n", end)) at += 1;
    rows.push(row);
    row = [];
  }
  return rows;
}

function fieldAt(text: string, at: number, separator: string): { readonly value: string; readonly end: number } {
  const close = text[at] === '"' ? closingQuote(text, at) : -1;
  const isEnd = (index: number) => text[index] === separator || text[index] === "\n" || text[index] === "\r";
  const isQuoted = close >= 0 && (close + 1 === text.length || isEnd(close + 1));
  if (isQuoted) return { value: text.slice(at + 1, close).replaceAll('""', '"'), end: close + 1 };
  let end = at;
  while (end < text.length && !isEnd(end)) end += 1;
  return { value: text.slice(at, end), end };
}

function closingQuote(text: string, open: number): number {
  for (let at = text.indexOf('"', open + 1); at >= 0; at = text.indexOf('"', at + 2)) {
    if (text[at + 1] !== '"') return at;
  }
  return -1;
}
