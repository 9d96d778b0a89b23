/** Generates calls of CFEngine functions with random arguments of the right types, and reports for their results. */

import type { Random } from "../../../../test/support/random.ts";
import { functionTable } from "../../src/functions/function-table.ts";
import type { Parameter, PolicyFunction } from "../../src/functions/function-types.ts";

/** Each array has one key, because cf-agent's order of several keys is unspecified. */
const variables = `  "s" string => "Some text: a-b_c 12";
  "n" int => "12";
  "empty" string => "";
  "l" slist => { "one", "two", "three", "two", "10", "9" };
  "single" slist => { "only" };
  "none" slist => { };
  "numbers" ilist => { "3", "1", "20", "3" };
  "reals" rlist => { "1.5", "0.5", "10" };
  "a[x]" string => "ax";
  "deep[p][q]" string => "pq";
  "d" data => '{ "name": "web", "size": 2, "on": true, "off": null, "rate": 1.5, "list": [ "i", "j", 3 ], "map": { "k": "v", "m": { "n": "o" } } }';
  "rows" data => '[ { "id": "r1", "v": 1 }, { "id": "r2", "v": 2 }, "r3", [ "r4", "r5" ] ]';
  "e" data => '{}';`;

const samplesByType: Readonly<Record<string, readonly string[]>> = {
  string: [
    '"one"',
    '""',
    '"a b,c;d"',
    '"$(s)"',
    '"$(n)"',
    '"-3.7"',
    '"web-01.example.com"',
    '"Ä ö"',
    '"a\\.b"',
    '"100%"',
    '"  x  "',
  ],
  int: ['"0"', '"1"', '"2"', '"3"', '"1k"', '"99"', "5"],
  real: ['"1.5"', '"2"', '"-0.25"', '"1k"'],
  list: [
    "l",
    '"l"',
    "single",
    "none",
    "numbers",
    "reals",
    "a",
    "deep",
    "d",
    "rows",
    "e",
    "@(l)",
    '"d[list]"',
    '"d[map]"',
    `'[ "p", "q" ]'`,
    `'{ "p": "q" }'`,
    "unknown",
  ],
  name: ['"s"', '"l"', '"a"', '"d"', '"a[x]"', '"unknown"', '"main.s"', '"default:main.l"'],
  class: ['"any"', '"linux"', '"nonesuch"', '"!any"', '"any.nonesuch"', '"linux|nonesuch"'],
  path: ['"/a/b/c.txt"', '"/a/b/"', '"/"', '"//a"', '"/a/../b"'],
  regex: [
    '"t.*"',
    '".*"',
    '"o"',
    '"[0-9]+"',
    '"two|three"',
    '"(t)(.*)"',
    '","',
    '"\\s+"',
    '""',
    '"-"',
    '"(?i)ONE"',
    '"^t"',
  ],
  lazy: ['"<$(this)>"', '"$(this.k)=$(this.v)"', '"x"', '"$(this)$(this)"'],
};
const samplesByName: Readonly<Record<string, readonly string[]>> = {
  options: ['""', '"g"', '"i"', '"gi"'],
  format: [
    '"%s"',
    '"%d"',
    '"%5s|"',
    '"%-5s|"',
    '"%05d"',
    '"%.2f"',
    '"%x"',
    '"%%"',
    '"%s %s"',
    '"%S"',
    '"%i"',
    '"%o"',
    '"%g"',
    '"%c"',
  ],
  expression: [
    '"1+2*3"',
    '"(1+2)*3"',
    '"2^3"',
    '"7/2"',
    '"1k"',
    '"sqrt(16)"',
    '"1 == 1"',
    '"x"',
    '"-4"',
    '"10 % 3"',
    '"2 > 1"',
    '"abs(-2)"',
  ],
  range: ['"a[1-3]"', '"a[3-1]b"', '"a"', '"[0-4]x"', '"n[08-11]"'],
  JSON: [`'{ "a": [1, 2.50, "x"] }'`, `'[1,2'`, `'"text"'`, `'[]'`, `'{"a":{"b":null}}'`, `'12'`],
  template: [
    '"{{a}} {{#l}}{{.}},{{/l}}"',
    '"{{name}} {{{name}}} {{#list}}<{{.}}>{{/list}}{{^none}}no{{/none}}"',
    '"{{#map}}{{k}}{{/map}}"',
    '"{{#-top-}}{{@}};{{/-top-}}"',
  ],
};

/** Functions on strings, lists and data containers whose results do not depend on the host, the time or randomness. */
export const comparedFunctions: readonly string[] = [
  ...[
    "and",
    "canonify",
    "concat",
    "countclassesmatching",
    "data_expand",
    "data_regextract",
    "difference",
    "eval",
    "every",
  ],
  ...[
    "expandrange",
    "filter",
    "format",
    "getindices",
    "getvalues",
    "grep",
    "intersection",
    "int",
    "isgreaterthan",
    "islessthan",
  ],
  ...[
    "isvariable",
    "join",
    "length",
    "maparray",
    "mapdata",
    "maplist",
    "max",
    "mean",
    "mergedata",
    "min",
    "none",
    "not",
    "nth",
  ],
  ...["or", "parseintarray", "parsejson", "parsestringarray", "parsestringarrayidx", "product", "regarray", "regcmp"],
  ...["regex_replace", "regextract", "reglist", "reverse", "some", "sort", "splitstring", "storejson", "strcmp"],
  ...["string", "string_downcase", "string_head", "string_length", "string_replace", "string_tail", "string_trim"],
  ...["string_upcase", "sublist", "sum", "type", "unique", "variance", "version_compare"],
].filter((name) => functionTable.has(name));

export interface FunctionCall {
  readonly text: string;
  readonly kind: "vars" | "classes";
  readonly promise: string;
  readonly report: string;
}

export function randomCall(random: Random, name: string, index: number): FunctionCall {
  const called = functionTable.get(name);
  if (called === undefined) throw new Error(`there is no function ${name}`);
  const text = `${name}(${argumentsOf(random, called).join(", ")})`;
  const { returns } = called;
  const shown = (promise: string, value: string) => ({
    text,
    kind: "vars" as const,
    promise,
    report: `"${index}: $(with)" with => ${value};`,
  });
  if (returns === "class") {
    const report = `"${index}: $(with)" with => ifelse("c${index}", "yes", "no");`;
    return { text, kind: "classes", promise: `"c${index}" expression => ${text};`, report };
  }
  if (returns === "string" || returns === "int" || returns === "real")
    return { text, kind: "vars", promise: `"v${index}" ${returns} => ${text};`, report: `"${index}: $(v${index})";` };
  const type = returns === "any" || returns === "range" ? "slist" : returns;
  return shown(`"v${index}" ${type} => ${text};`, `format("%S", v${index})`);
}

function argumentsOf(
  random: Random,
  { parameters, optional = 0, variadic = false }: PolicyFunction,
): readonly string[] {
  const count = parameters.length - random.below(optional + 1) + (variadic ? random.below(3) : 0);
  return Array.from({ length: count }, (_, at) => argumentFor(random, parameters[Math.min(at, parameters.length - 1)]));
}

function argumentFor(random: Random, parameter: Parameter | undefined): string {
  if (parameter === undefined) return '"x"';
  const { name, type, options, range } = parameter;
  // `json_pipe` runs commands.
  if (options !== undefined) return `"${random.pick(options.filter((word) => word !== "json_pipe"))}"`;
  if (range !== undefined && range[0] < 0) return `"${random.below(6) - 2}"`;
  if (range !== undefined) return `"${range[0] + random.below(Math.min(4, range[1] - range[0] + 1))}"`;
  return random.pick(samplesByName[name] ?? samplesByType[type] ?? ['"x"']);
}

export function policyOfCalls(calls: readonly FunctionCall[]): string {
  const promises = (kind: FunctionCall["kind"]) =>
    calls.filter((call) => call.kind === kind).map(({ promise }) => `  ${promise}`);
  return `bundle agent main
{
vars:
${[variables, ...promises("vars")].join("\n")}
classes:
${promises("classes").join("\n")}
reports:
${calls.map(({ report }) => `  ${report}`).join("\n")}
}
`;
}
