import { isJsonArray, isJsonObject, type JsonParse, type JsonValue, parseJson } from "../evaluate/json-value.ts";
import { data } from "../evaluate/policy-value.ts";
import { blankRowLine, parseCsv, separatorOf } from "./csv-text.ts";
import { readText, upTo } from "./file-functions.ts";
import {
  type Argument,
  type FunctionContext,
  type FunctionFamily,
  type FunctionResult,
  parameter,
  textAt,
} from "./function-types.ts";
import { numberAt } from "./number-functions.ts";

type Reader = (text: string, context: FunctionContext) => JsonParse;

const readers: Readonly<Record<"CSV" | "YAML" | "JSON" | "ENV", Reader>> = {
  CSV: (text) => ({ ok: true, value: parseCsv(text) }),
  YAML: readYaml,
  JSON: readJson,
  ENV: (text) => ({ ok: true, value: environmentOf(text) }),
};

const byLines: ReadonlySet<Reader> = new Set([readers.CSV, readers.ENV]);

const strict = parameter("strict", "string", ["true", "false", "yes", "no", "on", "off"]);

export const dataFileFunctions = {
  parsejson: fromText("JSON", readers.JSON),
  parseyaml: fromText("YAML", readers.YAML),
  readjson: fromFile(readers.JSON),
  readyaml: fromFile(readers.YAML),
  readcsv: fromFile(readers.CSV),
  readenvfile: fromFile(readers.ENV),
  readdata: {
    parameters: [parameter("file", "path"), parameter("kind", "string", ["CSV", "YAML", "JSON", "ENV", "auto"])],
    returns: "data",
    apply: (args, context, position) => readData(kindOf(args), args.slice(0, 1), context, position),
  },
  validjson: validity([parameter("JSON"), strict]),
  validdata: validity([parameter("data"), parameter("kind", "string", ["JSON"]), strict]),
  classfiltercsv: {
    parameters: [
      parameter("file", "path"),
      parameter("has a heading", "string", ["true", "false", "yes", "no", "on", "off"]),
      parameter("column of classes", "int"),
      parameter("column to sort by", "int"),
    ],
    optional: 1,
    returns: "data",
    apply: rowsOfClasses,
  },
} satisfies FunctionFamily;

function fromText(name: string, read: Reader): FunctionFamily[string] {
  return {
    parameters: [parameter(name)],
    returns: "data",
    apply: (args, context, position) => containerOf(read(textAt(args, 0), context), "this text", context, position),
  };
}

function fromFile(read: Reader): FunctionFamily[string] {
  return {
    parameters: [parameter("file", "path"), parameter("maximum bytes", "int")],
    optional: 1,
    returns: "data",
    apply: (args, context, position) => readData(read, args, context, position),
  };
}

function readData(read: Reader, args: readonly Argument[], context: FunctionContext, position: Argument["position"]) {
  const text = readText(args, 0, context, position);
  if (text === undefined) return undefined;
  const part = upTo(text, args, 1);
  if (part.length < text.length && !byLines.has(read)) {
    const error = `it is longer than the ${numberAt(args, 1)} bytes that are allowed here`;
    return fileContainerOf({ ok: false, error, index: 0 }, textAt(args, 0), context, position);
  }
  // As observed in CFEngine, a line that the size limit truncates is dropped.
  const whole = part.length < text.length ? part.replace(/[^\r\n]*$/, "") : part;
  if (read === readers.CSV) {
    warnOfSeparator(whole, textAt(args, 0), context, position);
    warnOfBlankRow(whole, textAt(args, 0), context, position);
  }
  return fileContainerOf(read(whole, context), textAt(args, 0), context, position);
}

/** A damaged file is an error for dependent guests, which would otherwise vanish from the policy. */
function fileContainerOf(parsed: JsonParse, path: string, context: FunctionContext, position: Argument["position"]) {
  if (!parsed.ok) {
    const what = `${path}, which cannot be read (${parsed.error}); correct that file`;
    context.recordUncertainty(what, position, { code: "POLICY_INVALID_JSON", severity: "error" });
  }
  return containerOf(parsed, path, context, position);
}

const separatorNames: Readonly<Record<string, string>> = { ";": "semicolons", "\t": "tabs", ",": "commas" };

/** Warns about a separator other than a comma, since cf-agent would read each line as one field. */
function warnOfSeparator(text: string, path: string, context: FunctionContext, position: Argument["position"]): void {
  const { separator, start } = separatorOf(text);
  if (separator === "," && start === 0) return;
  const heading = start === 0 ? "" : ", as its first line says";
  const message = `the fields of ${path} are taken to be separated by ${separatorNames[separator]}${heading}; cf-agent reads commas only, so save it as plain CSV`;
  context.fail("POLICY_CSV_SEPARATOR", message, position, "warning");
}

/** Warns about a blank row. The row is kept, because dropping it would renumber the following rows. */
function warnOfBlankRow(text: string, path: string, context: FunctionContext, position: Argument["position"]): void {
  const line = blankRowLine(text);
  if (line === undefined) return;
  context.fail(
    "POLICY_CSV_ROW",
    `line ${line} of ${path} is blank and counts as a row; remove it`,
    position,
    "warning",
  );
}

function containerOf(
  parsed: JsonParse,
  source: string,
  context: FunctionContext,
  position: Argument["position"],
): FunctionResult {
  if (parsed.ok) return data(parsed.value);
  context.fail("POLICY_INVALID_JSON", `${source} cannot be read: ${parsed.error}`, position, "warning");
  return undefined;
}

function kindOf(args: readonly Argument[]): Reader {
  const kind = textAt(args, 1);
  if (kind === "CSV" || kind === "YAML" || kind === "JSON" || kind === "ENV") return readers[kind];
  const extension = /\.(\w+)$/.exec(textAt(args, 0))?.[1]?.toLowerCase();
  if (extension === "csv") return readers.CSV;
  if (extension === "yaml" || extension === "yml") return readers.YAML;
  return extension === "env" ? readers.ENV : readers.JSON;
}

function readJson(text: string): JsonParse {
  return onlyContainer(parseJson(text));
}

function onlyContainer(parsed: JsonParse): JsonParse {
  if (!parsed.ok || isJsonArray(parsed.value) || isJsonObject(parsed.value)) return parsed;
  return { ok: false, error: "it is a single value, not a container", index: 0 };
}

function readYaml(text: string, { world }: FunctionContext): JsonParse {
  return onlyContainer(world.parseYaml?.(text) ?? { ok: false, error: "YAML is not supported here", index: 0 });
}

function environmentOf(text: string): JsonValue {
  const lines = text.split(/\r\n|\n|\r/).flatMap((line): [string, string][] => {
    const [, name, value = ""] = /^\s*([^#=\s][^=]*?)\s*=\s*(.*?)\s*$/.exec(line) ?? [];
    return name === undefined ? [] : [[name, environmentValue(value)]];
  });
  return new Map(lines);
}

/** Unquotes a value. Text after the closing quote is ignored, and an unclosed quote extends to the end of the line. */
function environmentValue(text: string): string {
  const quoted = /^"((?:[^"\\]|\\.)*)|^'((?:[^'\\]|\\.)*)/.exec(text);
  const inner = quoted?.[1] ?? quoted?.[2] ?? text;
  return inner.replace(/\\(.)/g, (_, sign: string) => (sign === "n" ? "\n" : sign));
}

function validity(parameters: FunctionFamily[string]["parameters"]): FunctionFamily[string] {
  return { parameters, optional: 1, returns: "class", apply: (args) => parseJson(textAt(args, 0)).ok };
}

/** Implements `classfiltercsv`. Keys come from the header row, or else are column numbers. */
function rowsOfClasses(args: readonly Argument[], context: FunctionContext, position: Argument["position"]) {
  const text = readText(args, 0, context, position);
  if (text === undefined) return undefined;
  warnOfSeparator(text, textAt(args, 0), context, position);
  const rows = parseCsv(text);
  const width = rows[0]?.length;
  const heading = ["true", "yes", "on"].includes(textAt(args, 1)) ? rows.shift() : undefined;
  const column = numberAt(args, 2);
  const odd = rows.find((row) => row.length !== width && row.join("") !== "");
  if (odd !== undefined) {
    const message = `rows of ${textAt(args, 0)} that do not have ${width} fields are skipped, such as ${odd.join(",")}`;
    context.fail("POLICY_CSV_ROW", message, position, "warning");
  }
  const chosen = rows.filter(
    (row) => row.length === width && row[column] !== undefined && context.holds(row[column], position),
  );
  const sortBy = args.length > 3 ? numberAt(args, 3) : undefined;
  if (sortBy !== undefined) chosen.sort((left, right) => ((left[sortBy] ?? "") < (right[sortBy] ?? "") ? -1 : 1));
  const keyOf = (index: number) => heading?.[index] ?? String(index > column ? index - 1 : index);
  return data(
    chosen.map(
      (row) =>
        new Map(row.flatMap((field, index): [string, string][] => (index === column ? [] : [[keyOf(index), field]]))),
    ),
  );
}
