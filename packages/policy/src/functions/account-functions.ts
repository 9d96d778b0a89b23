import { data, list, scalar } from "../evaluate/policy-value.ts";
import { type FunctionContext, type FunctionFamily, parameter, textAt } from "./function-types.ts";

const user = parameter("user");
const group = parameter("group");

export const accountFunctions = {
  userexists: {
    parameters: [user],
    returns: "class",
    apply: (args, world) => find("passwd", args, world) !== undefined,
  },
  groupexists: {
    parameters: [group],
    returns: "class",
    apply: (args, world) => find("group", args, world) !== undefined,
  },
  getuid: { parameters: [user], returns: "int", apply: (args, context) => idOf(find("passwd", args, context)) },
  getgid: { parameters: [group], returns: "int", apply: (args, context) => idOf(find("group", args, context)) },
  getuserinfo: {
    parameters: [user],
    optional: 1,
    returns: "data",
    apply: (args, context) => {
      // The default is the current user, and the agent runs as root.
      const found = find("passwd", args.length === 0 ? [{ text: "0" }] : args, context);
      if (found === undefined) return undefined;
      const [username = "", , uid = "", gid = "", description = "", home = "", shell = ""] = found;
      const texts = { description, home_dir: home, shell, username };
      const numbers = Object.entries({ gid, uid }).map(
        ([key, text]) => [key, { kind: "number" as const, text }] as const,
      );
      return data(new Map<string, string | { kind: "number"; text: string }>([...Object.entries(texts), ...numbers]));
    },
  },
  getusers: {
    parameters: [parameter("users to leave out"), parameter("numbers to leave out")],
    returns: "slist",
    apply: (args, context) => {
      const [names, numbers] = [0, 1].map((at) => new Set(textAt(args, at).split(/\s*,\s*/)));
      const kept = entriesOf("passwd", context).filter(
        ([name, , uid]) => !names?.has(name ?? "") && !numbers?.has(uid ?? ""),
      );
      return list(kept.map(([name = ""]) => name));
    },
  },
} satisfies FunctionFamily;

function entriesOf(file: "passwd" | "group", { world }: FunctionContext): string[][] {
  const read = world.readFile(`/etc/${file}`);
  // A person's full name may be in any encoding.
  const lines = (read.ok ? read.text : read.garbled)?.split("\n") ?? [];
  return lines.filter((line) => line !== "" && !line.startsWith("#")).map((line) => line.split(":"));
}

function find(file: "passwd" | "group", args: readonly { readonly text: string }[], context: FunctionContext) {
  const wanted = args[0]?.text ?? "";
  const entries = entriesOf(file, context);
  return entries.find(([name]) => name === wanted) ?? entries.find(([, , id]) => id === wanted);
}

function idOf(entry: readonly string[] | undefined) {
  return entry?.[2] === undefined ? undefined : scalar(entry[2], "int");
}
