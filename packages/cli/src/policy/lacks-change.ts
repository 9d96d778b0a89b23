/**
 * Whether `text` lacks a part of the change from `before` to `after`. Undefined stands for a missing file. Lines are
 * counted instead of merged, because a merge reports a conflict when both sides append to a file.
 */
export function lacksChange(text: string | undefined, before: string | undefined, after: string | undefined): boolean {
  if (text === after) return false;
  if (text === undefined || after === undefined) return true;
  const [own, old, changed] = [countLines(text), countLines(before ?? ""), countLines(after)];
  const trend = (counts: ReadonlyMap<string, number>, line: string) =>
    Math.sign((counts.get(line) ?? 0) - (old.get(line) ?? 0));
  const lines = [...old.keys(), ...changed.keys()].filter((line) => trend(changed, line) !== 0);
  // Counts cannot show whether the text has a change that only reorders lines.
  return lines.length === 0 || lines.some((line) => trend(own, line) !== trend(changed, line));
}

function countLines(text: string): ReadonlyMap<string, number> {
  const counts = new Map<string, number>();
  for (const line of text.split("\n")) counts.set(line, (counts.get(line) ?? 0) + 1);
  return counts;
}
