/**
 * CFEngine's module protocol. A module is a program that defines classes and variables by printing lines: `+class`,
 * `=name=text`, `@name={"a","b"}`, `%name=JSON` and `^context=bundle`. By default, its variables belong to a bundle
 * named after the module.
 */

import { parseJson } from "../evaluate/json-value.ts";
import { data, list, type PolicyValue, scalar } from "../evaluate/policy-value.ts";
import { canonify } from "../hard-classes/canonify.ts";
import { runCommand } from "./command-functions.ts";
import { readInput } from "./file-functions.ts";
import { type FunctionContext, type FunctionFamily, parameter, textAt } from "./function-types.ts";

export const moduleFunctions = {
  usemodule: {
    parameters: [parameter("module"), parameter("arguments")],
    returns: "class",
    apply: (args, context, position) => {
      const name = textAt(args, 0);
      const text = `${context.facts.workDir}/modules/${name} ${textAt(args, 1)}`;
      const result = runCommand("usemodule", [{ text }], context, position);
      if (result === undefined) return undefined;
      applyModuleOutput(result.output, name, context);
      return result.ok;
    },
  },
  read_module_protocol: {
    parameters: [parameter("file", "path")],
    returns: "class",
    apply: (args, context, position) => {
      const file = readInput(textAt(args, 0), context, position);
      if (file.ok) applyModuleOutput(file.text, textAt(args, 0), context);
      return file.ok;
    },
  },
} satisfies FunctionFamily;

function applyModuleOutput(text: string, name: string, context: FunctionContext): void {
  let bundle = canonify(name.slice(name.lastIndexOf("/") + 1));
  for (const line of text.split(/\r?\n/)) {
    const [, sign = "", rest = ""] = /^([-+=@%^])(.*)$/.exec(line.trim()) ?? [];
    if (sign === "+") context.defineClass(rest.trim());
    if (sign === "^") bundle = /^context=(.+)$/.exec(rest)?.[1] ?? bundle;
    const [, variable, content = ""] = /^([\w.[\]]+)\s*=(.*)$/.exec(rest) ?? [];
    const value = variable === undefined ? undefined : variableFrom(sign, content);
    if (value !== undefined) context.setArray(`${bundle}.${variable}`, [{ indices: [], value }]);
  }
}

function variableFrom(sign: string, content: string): PolicyValue | undefined {
  if (sign === "=") return scalar(content);
  if (sign === "@") {
    const items = [...content.matchAll(/"((?:[^"\\]|\\.)*)"|'((?:[^'\\]|\\.)*)'/g)];
    return list(items.map((match) => match[1] ?? match[2] ?? ""));
  }
  const parsed = sign === "%" ? parseJson(content) : undefined;
  return parsed?.ok === true ? data(parsed.value) : undefined;
}
