import { data, scalar } from "../evaluate/policy-value.ts";
import { type Argument, type FunctionContext, type FunctionFamily, parameter, textAt } from "./function-types.ts";
import { patternAt } from "./pattern-argument.ts";

export const patternFunctions = {
  regextract: {
    parameters: [parameter("pattern", "regex"), parameter("string"), parameter("array", "name")],
    returns: "class",
    apply: (args, context) => {
      const groups = groupsIn(args, context);
      if (groups === undefined) return false;
      const elements = [...groups].map(([key, text]) => ({ indices: [key], value: scalar(text) }));
      context.setArray(textAt(args, 2), elements);
      return true;
    },
  },
  data_regextract: {
    parameters: [parameter("pattern", "regex"), parameter("string")],
    returns: "data",
    apply: (args, context) => {
      const groups = groupsIn(args, context);
      return groups === undefined ? undefined : data(groups);
    },
  },
} satisfies FunctionFamily;

function groupsIn(args: readonly Argument[], context: FunctionContext): ReadonlyMap<string, string> | undefined {
  const pattern = patternAt(args, 0, context);
  const match = pattern?.find(textAt(args, 1));
  if (match?.kind !== "match") return undefined;
  return new Map(match.groups.map((text, index) => [pattern?.groupNames[index] ?? String(index), text ?? ""]));
}
