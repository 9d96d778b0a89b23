import { type Argument, type FunctionContext, textAt } from "./function-types.ts";
import { compilePattern, type Pattern } from "./pattern.ts";
import { controlLetters } from "./pattern-characters.ts";

export function patternAt(
  args: readonly Argument[],
  index: number,
  context: FunctionContext,
  flags = "",
): Pattern | undefined {
  const letters = flags.replace(/[^ixU]/g, "");
  const start = letters === "" ? "" : `(?${letters})`;
  const result = compilePattern(start + textAt(args, index), context.spend);
  if (result.ok) return result.pattern;
  const position = args[index]?.position;
  if (position !== undefined) {
    context.fail(
      "POLICY_INVALID_PATTERN",
      `this regular expression cannot be read: ${result.error}`,
      position,
      "warning",
    );
  }
  return undefined;
}

export function matches(
  args: readonly Argument[],
  index: number,
  text: string,
  context: FunctionContext,
): boolean | undefined {
  const pattern = patternAt(args, index, context);
  if (pattern === undefined) return undefined;
  const matched = pattern.matchesWhole(text);
  return matched === "too-costly" ? tooCostly(args[index], context) : matched;
}

export function selectMatching(
  args: readonly Argument[],
  index: number,
  texts: readonly string[],
  context: FunctionContext,
): string[] | undefined {
  const pattern = patternAt(args, index, context);
  if (pattern === undefined) return undefined;
  const selected: string[] = [];
  for (const text of texts) {
    const matched = pattern.matchesWhole(text);
    if (matched === "too-costly") return tooCostly(args[index], context);
    if (matched) selected.push(text);
  }
  return selected;
}

function tooCostly(argument: Argument | undefined, context: FunctionContext): undefined {
  if (argument === undefined) return undefined;
  const message = "this regular expression takes too long on the text it is given; nest fewer repetitions";
  context.fail("POLICY_PATTERN_TOO_COSTLY", message, argument.position);
  return undefined;
}

/** The last part holds the remainder. Returns `undefined` if matching exceeds its step limit. */
export function splitByPattern(text: string, pattern: Pattern, maximum: number): string[] | undefined {
  const parts: string[] = [];
  let from = 0;
  while (parts.length + 1 < maximum) {
    const match = pattern.find(text, from);
    if (match.kind === "too-costly") return undefined;
    if (match.kind === "no-match" || match.end === match.start) break;
    parts.push(text.slice(from, match.start));
    from = match.end;
  }
  parts.push(text.slice(from));
  return parts;
}

/**
 * Replaces the first match, or all matches with the option `g`. In the replacement, `$1` and `\1` are groups, `$&` is
 * the match, `\n` is a line feed and `\/` is `/`. The option `T` makes the replacement literal.
 */
export function replacePattern(
  text: string,
  pattern: Pattern,
  replacement: string,
  options: string,
): string | undefined {
  let result = "";
  let from = 0;
  do {
    const match = pattern.find(text, from);
    if (match.kind === "too-costly") return undefined;
    if (match.kind === "no-match") break;
    result += text.slice(from, match.start) + (options.includes("T") ? replacement : filled(replacement, match.groups));
    // As observed in CFEngine, an empty match ahead of `from` is found a second time before one character is skipped.
    const isStuck = match.end === from;
    if (isStuck) result += text.slice(from, from + 1);
    from = match.end + (isStuck ? 1 : 0);
  } while (options.includes("g") && from <= text.length);
  return result + text.slice(from);
}

function filled(replacement: string, groups: readonly (string | undefined)[]): string {
  return replacement.replace(
    /\$&|[$\\](\d+)|\\([\s\S])/g,
    (all, digits: string | undefined, escaped: string | undefined) => {
      if (escaped !== undefined) return controlLetters[escaped] ?? escaped;
      return groups[all === "$&" ? 0 : Number(digits)] ?? "";
    },
  );
}
