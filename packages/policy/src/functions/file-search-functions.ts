import { data, list } from "../evaluate/policy-value.ts";
import { filesMatching } from "./file-glob.ts";
import { type Argument, type FunctionContext, type FunctionFamily, parameter, textAt } from "./function-types.ts";
import { numberAt } from "./number-functions.ts";
import { directoryOf } from "./path-functions.ts";
import { selectMatching } from "./pattern-argument.ts";

const upwards: FunctionFamily[string] = {
  parameters: [parameter("directory", "path"), parameter("pattern"), parameter("levels", "int")],
  optional: 1,
  returns: "data",
  apply: (args, context) => {
    const exists = context.world.fileStatus(textAt(args, 0)) !== undefined;
    return exists ? data(filesAbove(args, context)) : undefined;
  },
};

export const fileSearchFunctions = {
  findfiles: {
    parameters: [parameter("pattern")],
    variadic: true,
    returns: "slist",
    apply: (args, context) => list([...new Set(args.flatMap(({ text }) => filesMatching(text, context)))]),
  },
  findfiles_up: upwards,
  search_up: upwards,
  lsdir: {
    parameters: [
      parameter("directory", "path"),
      parameter("names", "regex"),
      parameter("with the path", "string", ["true", "false", "yes", "no", "on", "off"]),
    ],
    returns: "slist",
    apply: (args, context, position) => {
      const directory = textAt(args, 0);
      const names = context.world.folderNames?.(directory);
      if (names === undefined) {
        context.fail("POLICY_FILE_UNREADABLE", `lsdir: cannot read the directory ${directory}`, position, "warning");
        return undefined;
      }
      const all = [".", "..", ...names].sort();
      const selected = textAt(args, 1) === "" ? all : selectMatching(args, 1, all, context);
      const withPath = ["true", "yes", "on"].includes(textAt(args, 2));
      return selected === undefined
        ? undefined
        : list(withPath ? selected.map((name) => `${directory}/${name}`) : selected);
    },
  },
} satisfies FunctionFamily;

/** Searches a directory and then its ancestors, excluding the root, up to the requested number of levels. */
function filesAbove(args: readonly Argument[], context: FunctionContext): string[] {
  const levels = args.length > 2 ? numberAt(args, 2) : Number.POSITIVE_INFINITY;
  const found: string[] = [];
  let directory = textAt(args, 0).replace(/\/+$/, "");
  for (let level = 0; level <= levels; level += 1) {
    found.push(...filesMatching(`${directory}/${textAt(args, 1)}`, context));
    const above = directoryOf(directory);
    if (directory === "" || above === "/") break;
    directory = above;
  }
  return found;
}
