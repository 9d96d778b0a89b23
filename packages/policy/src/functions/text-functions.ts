import { printJson } from "../evaluate/json-value.ts";
import { list, scalar } from "../evaluate/policy-value.ts";
import { canonify } from "../hard-classes/canonify.ts";
import { jsonOf } from "./collection-argument.ts";
import { expandRange } from "./expand-range.ts";
import { formatText } from "./format-text.ts";
import {
  type Argument,
  type FunctionContext,
  type FunctionFamily,
  parameter,
  signedParameter,
  textAt,
} from "./function-types.ts";
import { numberAt } from "./number-functions.ts";
import { patternAt, replacePattern, splitByPattern } from "./pattern-argument.ts";
import { utf8Length, utf8Prefix, utf8Suffix } from "./text-bytes.ts";

export const textFunctions = {
  canonify: {
    parameters: [parameter("string")],
    returns: "string",
    apply: (args) => scalar(canonify(textAt(args, 0))),
  },
  concat: {
    parameters: [parameter("string")],
    optional: 1,
    variadic: true,
    returns: "string",
    apply: (args) =>
      scalar(args.map(({ value }) => (value.kind === "list" ? value.items.join("") : textOf(value))).join("")),
  },
  string: {
    parameters: [parameter("value")],
    returns: "string",
    apply: ([given]) => given && scalar(given.value.kind === "scalar" ? given.text : printJson(jsonOf(given.value))),
  },
  string_upcase: caseFunction((text) => text.replace(/[a-z]+/g, (letters) => letters.toUpperCase())),
  string_downcase: caseFunction((text) => text.replace(/[A-Z]+/g, (letters) => letters.toLowerCase())),
  string_reverse: caseFunction((text) => [...text].reverse().join("")),
  string_trim: caseFunction((text) => text.trim()),
  string_length: {
    parameters: [parameter("string")],
    returns: "int",
    apply: (args) => scalar(String(utf8Length(textAt(args, 0))), "int"),
  },
  string_head: {
    parameters: [parameter("string"), signedParameter("count")],
    returns: "string",
    apply: (args) => scalar(sliceOf(textAt(args, 0), numberAt(args, 1), true)),
  },
  string_tail: {
    parameters: [parameter("string"), signedParameter("count")],
    returns: "string",
    apply: (args) => scalar(sliceOf(textAt(args, 0), numberAt(args, 1), false)),
  },
  string_replace: {
    parameters: [parameter("string"), parameter("match"), parameter("replacement")],
    returns: "string",
    apply: (args) => {
      const match = textAt(args, 1);
      return scalar(match === "" ? textAt(args, 0) : textAt(args, 0).replaceAll(match, () => textAt(args, 2)));
    },
  },
  regex_replace: {
    parameters: [parameter("string"), parameter("pattern", "regex"), parameter("replacement"), parameter("options")],
    returns: "string",
    apply: (args, context) => {
      const pattern = patternAt(args, 1, context, textAt(args, 3));
      const text =
        pattern === undefined ? undefined : replacePattern(textAt(args, 0), pattern, textAt(args, 2), textAt(args, 3));
      return text === undefined ? undefined : scalar(text);
    },
  },
  escape: {
    parameters: [parameter("string")],
    returns: "string",
    apply: (args) => scalar(textAt(args, 0).replace(/[^a-zA-Z0-9]/gu, "\\$&")),
  },
  format: {
    parameters: [parameter("pattern"), parameter("value")],
    optional: 1,
    variadic: true,
    returns: "string",
    apply: (args, context, position) => {
      const values = args
        .slice(1)
        .map((argument) => ({ text: argument.text, value: collectionValue(argument, context) }));
      const result = formatText(textAt(args, 0), values);
      if (result.ok) return scalar(result.text);
      context.fail("POLICY_FORMAT_ARGUMENTS", `format: ${result.error}`, position, "warning");
      return undefined;
    },
  },
  expandrange: {
    parameters: [parameter("pattern"), parameter("step", "int")],
    returns: "slist",
    apply: (args, context, position) => {
      const result = expandRange(textAt(args, 0), numberAt(args, 1));
      if (result.ok) return list(result.items);
      context.fail("POLICY_INVALID_RANGE", `expandrange: ${result.error}`, position);
      return undefined;
    },
  },
  splitstring: splitFunction(false),
  string_split: splitFunction(true),
  getenv: {
    parameters: [parameter("variable"), parameter("maximum length", "int")],
    returns: "string",
    apply: (args, { world }) => {
      const text = world.environmentVariable?.(textAt(args, 0)) ?? "";
      return scalar(utf8Prefix(text, Math.max(0, numberAt(args, 1))));
    },
  },
} satisfies FunctionFamily;

function caseFunction(change: (text: string) => string): FunctionFamily[string] {
  return { parameters: [parameter("string")], returns: "string", apply: (args) => scalar(change(textAt(args, 0))) };
}

/** Returns the first or last `count` bytes. A negative count instead drops that many bytes from the other end. */
function sliceOf(text: string, count: number, head: boolean): string {
  const bytes = count < 0 ? Math.max(0, utf8Length(text) + count) : count;
  return head ? utf8Prefix(text, bytes) : utf8Suffix(text, bytes);
}

function textOf(value: Argument["value"]): string {
  return value.kind === "scalar" ? value.text : "";
}

function collectionValue(argument: Argument, context: FunctionContext): Argument["value"] {
  const named = argument.value.kind === "scalar" ? context.variable(argument.text) : undefined;
  return named === undefined || named.kind === "scalar" ? argument.value : named;
}

/** @param keepsRest whether the last part keeps the remainder (`string_split`) or drops it (`splitstring`) */
function splitFunction(keepsRest: boolean): FunctionFamily[string] {
  return {
    parameters: [parameter("string"), parameter("separator", "regex"), parameter("maximum", "int")],
    returns: "slist",
    apply: (args, context) => {
      const pattern = patternAt(args, 1, context);
      if (pattern === undefined) return undefined;
      const maximum = numberAt(args, 2);
      if (keepsRest && maximum < 1) return undefined;
      if (textAt(args, 0) === "" && !keepsRest) return list([]);
      const parts = splitByPattern(textAt(args, 0), pattern, keepsRest ? maximum : Number.POSITIVE_INFINITY);
      return parts === undefined ? undefined : list(parts.slice(0, Math.max(0, maximum)));
    },
  };
}
