/**
 * Matches a command's output against the output shown in a page. The whole output must match, except for whitespace,
 * timestamps and durations. `...` matches any part of a line, or any number of lines if it stands alone. `<A-NAME>`
 * captures one word, which later commands may use.
 */

/** Matches a placeholder such as `<TOKEN-1>`. */
export const placeholder = /<([A-Z][A-Z\d-]*)>/g;

const times = /\d{4}-\d\d-\d\dT[\d:.]+Z|\b\d\d:\d\d:\d\d\b|\b(?:\d+(?:\.\d+)? ?(?:ms|[dhms]))+\b/g;

/** Returns the captured placeholder values, or undefined if the output does not match. */
export function matchShown(shown: readonly string[], output: string): ReadonlyMap<string, string> | undefined {
  if (shown.length === 0) return new Map();
  const lines = shown.map((line) => line.trim()).filter((line) => line !== "");
  const pattern = lines.map((line) => (line === "..." ? "(?:.*\\n)*?" : `${linePattern(line)}\\s`)).join("");
  const tidy = `${output.trim()}\n`.replace(/\s*\n\s*/g, "\n").replace(/[ \t]+/g, " ");
  const found = new RegExp(`^${pattern}$`).exec(tidy);
  if (found === null) return undefined;
  const names = [...lines.join("\n").matchAll(placeholder)];
  return new Map(names.map(([name], index) => [name, found[index + 1] ?? ""]));
}

function linePattern(line: string): string {
  const literal = (text: string) =>
    text
      .replace(/[.*+?^${}()|[\]\\]/g, "\\$&")
      .replace(/\s+/g, "\\s")
      .replace(placeholder, "(\\S+)");
  return line
    .split("...")
    .map((part) => part.split(times).map(literal).join(`(?:${times.source})`))
    .join(".*");
}
