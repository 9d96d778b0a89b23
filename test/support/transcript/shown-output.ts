/**
 * Whether a command printed what a page shows. All of it must fit, but for the width of blanks and line breaks, and for times and ages. `...` stands for
 * the rest of a line or a part of it, and alone on a line for any number of lines. `<A-NAME>` stands for one word, which later commands may use.
 */

/** Such as `<TOKEN-1>`. */
export const placeholder = /<([A-Z][A-Z\d-]*)>/g;

const times = /\d{4}-\d\d-\d\dT[\d:.]+Z|\b\d\d:\d\d:\d\d\b|\b(?:\d+(?:\.\d+)? ?(?:ms|[dhms]))+\b/g;

/** @returns the words that placeholders stood for; undefined where the output is another one */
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
