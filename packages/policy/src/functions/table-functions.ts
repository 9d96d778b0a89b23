import type { JsonValue } from "../evaluate/json-value.ts";
import { data, list, scalar } from "../evaluate/policy-value.ts";
import type { ArrayElement } from "../evaluate/variable-table.ts";
import { readText } from "./file-functions.ts";
import {
  type Argument,
  type FunctionContext,
  type FunctionFamily,
  type FunctionResult,
  parameter,
  textAt,
} from "./function-types.ts";
import { numberAt } from "./number-functions.ts";
import { parseInteger, parseReal } from "./number-text.ts";
import { patternAt, selectMatching, splitByPattern } from "./pattern-argument.ts";
import { utf8Length, utf8Prefix } from "./text-bytes.ts";
import { rowParameters, rowsOf, withoutComments } from "./text-rows.ts";

type Rows = readonly (readonly string[])[];
type IsField = (text: string) => boolean;

const array = parameter("array", "name");
const file = parameter("file", "path");
const isInteger: IsField = (text) => parseInteger(text) !== undefined;
const isReal: IsField = (text) => parseReal(text) !== undefined;

export const tableFunctions = {
  readstringarray: intoArray("file"),
  readstringarrayidx: intoArray("file", { byIndex: true }),
  readintarray: intoArray("file", { isField: isInteger }),
  readrealarray: intoArray("file", { isField: isReal }),
  parsestringarray: intoArray("text"),
  parsestringarrayidx: intoArray("text", { byIndex: true }),
  parseintarray: intoArray("text", { isField: isInteger }),
  parserealarray: intoArray("text", { isField: isReal }),
  data_readstringarray: intoContainer((rows) => new Map(rows.map(([key = "", ...fields]) => [key, fields]))),
  data_readstringarrayidx: intoContainer((rows) => rows),
  readstringlist: intoList("slist", () => true),
  readintlist: intoList("ilist", isInteger),
  readreallist: intoList("rlist", isReal),
  getfields: {
    parameters: [parameter("lines", "regex"), file, parameter("separator", "regex"), array],
    returns: "int",
    apply: fieldsOfLine,
  },
} satisfies FunctionFamily;

interface ArrayOptions {
  /** Whether rows are keyed by their number instead of their first field. */
  readonly byIndex?: boolean;
  readonly isField?: IsField;
}

function intoArray(source: "file" | "text", { byIndex = false, isField }: ArrayOptions = {}): FunctionFamily[string] {
  return {
    parameters: [array, source === "file" ? file : parameter("string"), ...rowParameters],
    returns: "int",
    apply: (args, context, position) => {
      // As observed in CFEngine, a missing file yields zero rows.
      const text = source === "text" ? textAt(args, 1) : (readText(args, 1, context, position) ?? "");
      const rows = rowsOf(text, args, 2, context);
      if (rows === undefined) return undefined;
      // cf-agent truncates within a multibyte character at the byte limit, and that fragment is not a valid number.
      const part = utf8Prefix(text, numberAt(args, 5));
      const isTruncated =
        part !== text && utf8Length(part) < numberAt(args, 5) && rows.length === 0 && numberAt(args, 4) > 0;
      if (isTruncated && !fieldsFit([[text.charAt(part.length)]], isField, context, position)) return undefined;
      if (!fieldsFit(rows, isField, context, position)) return undefined;
      context.setArray(textAt(args, 0), elementsOf(rows, byIndex));
      return scalar(String(rows.length), "int");
    },
  };
}

function fieldsFit(rows: Rows, isField: IsField | undefined, context: FunctionContext, at: Argument["position"]) {
  const wrong = isField === undefined ? undefined : rows.flat().find((field) => !isField(field));
  if (wrong === undefined) return true;
  context.fail("POLICY_TYPE_MISMATCH", `an array of numbers cannot hold ${JSON.stringify(wrong)}`, at);
  return false;
}

function elementsOf(rows: Rows, byIndex: boolean): ArrayElement[] {
  return rows.flatMap((row, index) =>
    row.map((field, column) => ({
      indices: [byIndex ? String(index) : (row[0] ?? ""), String(column)],
      value: scalar(field),
    })),
  );
}

function intoContainer(shape: (rows: Rows) => JsonValue): FunctionFamily[string] {
  return {
    parameters: [file, ...rowParameters],
    returns: "data",
    apply: (args, context, position) => {
      const text = readText(args, 0, context, position);
      const rows = text === undefined ? undefined : rowsOf(text, args, 1, context);
      return rows === undefined ? undefined : data(shape(rows));
    },
  };
}

function intoList(type: "slist" | "ilist" | "rlist", isField: IsField): FunctionFamily[string] {
  return {
    parameters: [file, ...rowParameters],
    returns: type,
    apply: (args, context, position) => {
      const text = readText(args, 0, context, position);
      const part = text && utf8Prefix(normalizeLineEnds(text, textAt(args, 2)), numberAt(args, 4));
      const bare = part && withoutComments(part, args, 1, context);
      const separator = patternAt(args, 2, context);
      if (bare === undefined || separator === undefined) return undefined;
      const parts = splitByPattern(bare, separator, Number.POSITIVE_INFINITY)?.filter((part) => part !== "");
      if (parts === undefined || !fieldsFit([parts], isField, context, position)) return undefined;
      return list(parts.slice(0, numberAt(args, 3)), type);
    },
  };
}

function normalizeLineEnds(text: string, separator: string): string {
  return /\r|\\r/.test(separator) ? text : text.replace(/\r\n?/g, "\n");
}

function fieldsOfLine(args: readonly Argument[], context: FunctionContext, at: Argument["position"]): FunctionResult {
  const lines = readText(args, 1, context, at)?.split(/\r\n|\n|\r/);
  const matching = lines === undefined ? undefined : selectMatching(args, 0, lines, context);
  const separator = patternAt(args, 2, context);
  if (matching === undefined || separator === undefined) return undefined;
  const fields = matching[0] === undefined ? [] : splitByPattern(matching[0], separator, Number.POSITIVE_INFINITY);
  if (fields === undefined) return undefined;
  const elements = fields.map((field, index) => ({ indices: [String(index + 1)], value: scalar(field) }));
  context.setArray(textAt(args, 3), elements);
  return scalar(String(matching.length), "int");
}
