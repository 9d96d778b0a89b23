import type { JsonValue } from "../evaluate/json-value.ts";
import { data, scalar } from "../evaluate/policy-value.ts";
import { type Argument, type FunctionContext, type FunctionFamily, parameter, textAt } from "./function-types.ts";
import { patternAt } from "./pattern-argument.ts";

const settings = "/proc/sys";
const namesMax = 20_000;

export const systemFunctions = {
  sysctlvalue: {
    parameters: [parameter("setting")],
    returns: "string",
    apply: (args, { world }) => {
      const name = textAt(args, 0).replace(/[./]/g, (sign) => (textAt(args, 0).includes("/") ? sign : "/"));
      const file = name.split("/").includes("..") ? undefined : world.readFile(`${settings}/${name}`);
      return file?.ok === true ? scalar(file.text.trimEnd()) : undefined;
    },
  },
  data_sysctlvalues: {
    parameters: [],
    returns: "data",
    apply: (_args, context) => data(new Map(settingsBelow(settings, context))),
  },
  processexists: {
    parameters: [parameter("command line", "regex")],
    returns: "class",
    apply: (args, context) => {
      const found = processesMatching(args, context);
      return found === undefined ? undefined : found.length > 0;
    },
  },
  findprocesses: {
    parameters: [parameter("command line", "regex")],
    returns: "data",
    apply: (args, context) => {
      const found = processesMatching(args, context);
      return found === undefined ? undefined : data(found);
    },
  },
} satisfies FunctionFamily;

function settingsBelow(directory: string, context: FunctionContext): [string, JsonValue][] {
  const { world } = context;
  const found: [string, JsonValue][] = [];
  const directories = [directory];
  for (let at = directories.shift(); at !== undefined && found.length < namesMax; at = directories.shift()) {
    for (const name of world.folderNames?.(at) ?? []) {
      const path = `${at}/${name}`;
      if (world.fileStatus(path)?.kind === "directory") directories.push(path);
      else {
        const file = world.readFile(path);
        if (file.ok) found.push([path.slice(settings.length + 1).replaceAll("/", "."), file.text.trimEnd()]);
      }
    }
  }
  return found;
}

/** Finds processes by command line. The match is not anchored, as in CFEngine. */
function processesMatching(args: readonly Argument[], context: FunctionContext): JsonValue[] | undefined {
  const pattern = patternAt(args, 0, context);
  const pids = context.world.folderNames?.("/proc")?.filter((name) => /^\d+$/.test(name));
  if (pattern === undefined || pids === undefined) return undefined;
  return pids.slice(0, namesMax).flatMap((pid): JsonValue[] => {
    const file = context.world.readFile(`/proc/${pid}/cmdline`);
    const line = file.ok ? file.text.replaceAll("\0", " ").trim() : "";
    if (line === "" || pattern.find(line).kind !== "match") return [];
    return [
      new Map<string, JsonValue>([
        ["line", line],
        ["pid", { kind: "number", text: pid }],
      ]),
    ];
  });
}
