import { scalar } from "../evaluate/policy-value.ts";
import type { FileRead } from "../evaluate/policy-world.ts";
import { type Argument, type FunctionContext, type FunctionFamily, parameter, textAt } from "./function-types.ts";
import { numberAt } from "./number-functions.ts";
import { selectMatching } from "./pattern-argument.ts";
import { utf8Prefix } from "./text-bytes.ts";

export const fileFunctions = {
  readfile: {
    parameters: [parameter("file", "path"), parameter("maximum bytes", "int")],
    optional: 1,
    returns: "string",
    apply: (args, context, position) => {
      const text = readText(args, 0, context, position);
      if (text === undefined) return undefined;
      // As observed in CFEngine, the string ends at the first NUL.
      const read = withoutOnlyLineEnd(upTo(text, args, 1).split("\0", 1)[0] ?? "");
      // Line endings do not matter in XML and JSON, so they need no warning.
      if (read.includes("\r") && !/^\s*[<{[]/.test(read)) {
        const message = `${textAt(args, 0)} has CRLF or CR line endings, which are kept in the string; convert it to LF, or use readstringlist`;
        context.fail("POLICY_LINE_ENDS", message, position, "warning");
      }
      return scalar(read);
    },
  },
  regline: {
    parameters: [parameter("pattern", "regex"), parameter("file", "path")],
    returns: "class",
    apply: (args, context, position) => {
      const selected = matchingLines(args, context, position);
      return selected === undefined ? undefined : selected.length > 0;
    },
  },
  countlinesmatching: {
    parameters: [parameter("pattern", "regex"), parameter("file", "path")],
    returns: "int",
    apply: (args, context, position) => {
      const selected = matchingLines(args, context, position);
      return selected === undefined ? undefined : scalar(String(selected.length), "int");
    },
  },
} satisfies FunctionFamily;

export function readText(
  args: readonly Argument[],
  at: number,
  context: FunctionContext,
  position: Argument["position"],
): string | undefined {
  const path = textAt(args, at);
  const file = readInput(path, context, position);
  if (file.ok) return file.text;
  if (file.garbled === undefined)
    context.fail("POLICY_FILE_UNREADABLE", `cannot read ${path}: ${file.error}`, position, "warning");
  return undefined;
}

/** A file that cannot be decoded fails the whole policy, because to take it for missing could stop guests. */
export function readInput(path: string, context: FunctionContext, position: Argument["position"]): FileRead {
  const file = context.world.readFile(path);
  if (!file.ok && file.garbled !== undefined)
    context.fail("POLICY_FILE_UNREADABLE", `cannot read ${path}: ${file.error}`, position, "error");
  return file;
}

/** Truncates `text` to the byte limit in the argument at index `at`. A missing or zero limit means no limit. */
export function upTo(text: string, args: readonly Argument[], at: number): string {
  const bytes = numberAt(args, at);
  return bytes > 0 ? utf8Prefix(text, bytes) : text;
}

/** As observed in CFEngine, a single-line file loses its trailing newline, but a longer file keeps it. */
function withoutOnlyLineEnd(text: string): string {
  return /^([^\r\n]*)(?:\r\n?|\n)$/.exec(text)?.[1] ?? text;
}

function matchingLines(
  args: readonly Argument[],
  context: FunctionContext,
  position: Argument["position"],
): string[] | undefined {
  const file = readInput(textAt(args, 1), context, position);
  if (!file.ok) return [];
  const lines = file.text.split(/\r\n|\n|\r/);
  if (lines.at(-1) === "") lines.pop();
  return selectMatching(args, 0, lines, context);
}
