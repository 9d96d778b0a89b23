import { scalar } from "../evaluate/policy-value.ts";
import { type FunctionFamily, parameter, textAt } from "./function-types.ts";
import { patternAt, splitByPattern } from "./pattern-argument.ts";

export const pathFunctions = {
  basename: {
    parameters: [parameter("path"), parameter("suffix")],
    optional: 1,
    returns: "string",
    apply: (args) => {
      const name = baseNameOf(textAt(args, 0));
      const suffix = textAt(args, 1);
      const isLonger = suffix !== "" && name.length > suffix.length && name.endsWith(suffix);
      return scalar(isLonger ? name.slice(0, -suffix.length) : name);
    },
  },
  dirname: {
    parameters: [parameter("path")],
    returns: "string",
    apply: (args) => scalar(directoryOf(textAt(args, 0).replace(/\/{2,}/g, "/"))),
  },
  lastnode: {
    parameters: [parameter("path"), parameter("separator", "regex")],
    returns: "string",
    apply: (args, context) => {
      const separator = patternAt(args, 1, context);
      if (separator === undefined || textAt(args, 0) === "") return undefined;
      const last = splitByPattern(textAt(args, 0), separator, Number.POSITIVE_INFINITY)?.at(-1);
      return last === undefined ? undefined : scalar(last);
    },
  },
  translatepath: {
    parameters: [parameter("path", "path")],
    returns: "string",
    apply: (args) => scalar(textAt(args, 0)),
  },
} satisfies FunctionFamily;

export function baseNameOf(path: string): string {
  const bare = path.replace(/\/+$/, "");
  return bare === "" ? path.slice(0, 1) : bare.slice(bare.lastIndexOf("/") + 1);
}

export function directoryOf(path: string): string {
  const bare = path.replace(/\/+$/, "");
  if (bare === "") return path.slice(0, 1);
  const at = bare.lastIndexOf("/");
  return at < 0 ? "." : bare.slice(0, at).replace(/\/+$/, "") || "/";
}
