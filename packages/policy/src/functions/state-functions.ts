import type { JsonObject, JsonValue } from "../evaluate/json-value.ts";
import { data, list, scalar } from "../evaluate/policy-value.ts";
import { jsonOf } from "./collection-argument.ts";
import { type Argument, type FunctionContext, type FunctionFamily, parameter, textAt } from "./function-types.ts";
import { treeOf } from "./json-tree.ts";
import { selectMatching } from "./pattern-argument.ts";

type Kind = Parameters<FunctionContext["tagsOf"]>[0];

const patternAndTags = { parameters: [parameter("pattern", "regex"), parameter("tag")], optional: 1, variadic: true };

export const stateFunctions = {
  classesmatching: matchingNames("class", (context) => context.classNames()),
  variablesmatching: matchingNames("variable", (context) => context.variableNames()),
  bundlesmatching: matchingNames("bundle", (context) => context.bundleNames()),
  classmatch: {
    ...patternAndTags,
    returns: "class",
    apply: (args, context) => {
      const selected = selectTagged("class", args, context.classNames(), context);
      return selected === undefined ? undefined : selected.length > 0;
    },
  },
  countclassesmatching: {
    ...patternAndTags,
    returns: "int",
    apply: (args, context) => {
      const selected = selectTagged("class", args, context.classNames(), context);
      return selected === undefined ? undefined : scalar(String(selected.length), "int");
    },
  },
  variablesmatching_as_data: {
    ...patternAndTags,
    returns: "data",
    apply: (args, context) => {
      const selected = selectTagged("variable", args, context.variableNames(), context);
      return selected === undefined ? undefined : data(new Map(selected.flatMap((name) => namedValue(name, context))));
    },
  },
  getvariablemetatags: tagsOfName("variable"),
  getclassmetatags: tagsOfName("class"),
  bundlestate: {
    parameters: [parameter("bundle")],
    returns: "data",
    apply: (args, context) => {
      const name = textAt(args, 0);
      const state = variablesByBundle(context).get(name.includes(":") ? name : `default:${name}`);
      return state === undefined ? undefined : data(state);
    },
  },
  datastate: { parameters: [], returns: "data", apply: (_args, context) => data(stateAsData(context)) },
} satisfies FunctionFamily;

function matchingNames(kind: Kind, namesOf: (context: FunctionContext) => readonly string[]): FunctionFamily[string] {
  return {
    ...patternAndTags,
    returns: "slist",
    apply: (args, context) => {
      const selected = selectTagged(kind, args, namesOf(context), context);
      if (selected === undefined) return undefined;
      // Bundles are not sorted: they are listed in reverse load order.
      return list(kind === "bundle" ? selected : selected.sort());
    },
  };
}

function selectTagged(kind: Kind, args: readonly Argument[], names: readonly string[], context: FunctionContext) {
  const selected = selectMatching(args, 0, names, context);
  const wanted = args.slice(1).map(({ text }) => text);
  if (selected === undefined || wanted.length === 0) return selected;
  return selected.filter((name) => context.tagsOf(kind, name)?.some((tag) => wanted.includes(tag)));
}

/** Builds a function that returns all tags of a name or, given a key, the values of its `key=` tags. */
function tagsOfName(kind: Kind): FunctionFamily[string] {
  return {
    parameters: [parameter("name", "name"), parameter("key")],
    optional: 1,
    returns: "slist",
    apply: (args, context) => {
      const tags = context.tagsOf(kind, textAt(args, 0));
      if (tags === undefined || args.length < 2) return tags === undefined ? undefined : list(tags);
      const start = `${textAt(args, 1)}=`;
      return list(tags.filter((tag) => tag.startsWith(start)).map((tag) => tag.slice(start.length)));
    },
  };
}

function namedValue(name: string, context: FunctionContext): [string, JsonValue][] {
  const value = context.variable(name);
  return value === undefined ? [] : [[name, jsonOf(value)]];
}

/** Returns the state as `{ classes: { linux: true }, vars: { main: { x: "1" } } }`, the default data for templates. */
export function stateAsData(context: FunctionContext): JsonValue {
  const classes: JsonObject = new Map(context.classNames().map((name) => [name, true]));
  const bundles = [...variablesByBundle(context)].map(([name, vars]) => [name.replace(/^default:/, ""), vars] as const);
  return new Map([
    ["classes", classes],
    ["vars", new Map(bundles)],
  ]);
}

/** As observed in CFEngine, each array element is a separate key, such as `a[x]`. */
function variablesByBundle(context: FunctionContext): JsonObject {
  return treeOf(
    context.variableNames().flatMap((name): [string[], JsonValue][] => {
      const [, bundle = "", variable = ""] = /^([^.[]*)\.(.*)$/s.exec(name) ?? [];
      return namedValue(name, context).map(([, value]) => [[bundle, variable], value]);
    }),
  );
}
