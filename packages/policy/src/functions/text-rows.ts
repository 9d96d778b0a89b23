import { type Argument, type FunctionContext, parameter, textAt } from "./function-types.ts";
import { numberAt } from "./number-functions.ts";
import { patternAt, splitByPattern } from "./pattern-argument.ts";
import { utf8Prefix } from "./text-bytes.ts";

export const rowParameters = [
  parameter("comment", "regex"),
  parameter("separator", "regex"),
  parameter("maximum entries", "int"),
  parameter("maximum bytes", "int"),
];

/** @param at index of the first of the {@link rowParameters} among the arguments */
export function rowsOf(
  text: string,
  args: readonly Argument[],
  at: number,
  context: FunctionContext,
): readonly (readonly string[])[] | undefined {
  const separator = patternAt(args, at + 1, context);
  // Normalize line endings, so that a comment pattern stops at the end of its line.
  const part = utf8Prefix(text, numberAt(args, at + 3)).replace(/\r\n?/g, "\n");
  const bare = withoutComments(part, args, at, context);
  if (separator === undefined || bare === undefined) return undefined;
  const rows: string[][] = [];
  for (const line of bare.split("\n")) {
    if (rows.length >= numberAt(args, at + 2)) break;
    const fields = line === "" ? [] : splitByPattern(line, separator, Number.POSITIVE_INFINITY);
    if (fields === undefined) return undefined;
    if (fields.length > 0) rows.push(fields);
  }
  return rows;
}

export function withoutComments(
  text: string,
  args: readonly Argument[],
  at: number,
  context: FunctionContext,
): string | undefined {
  if (textAt(args, at) === "") return text;
  const comment = patternAt(args, at, context);
  return comment === undefined ? undefined : splitByPattern(text, comment, Number.POSITIVE_INFINITY)?.join("");
}
