/** These functions partition a file of host names into groups with one leader each, without any communication. */
import { list, scalar } from "../evaluate/policy-value.ts";
import { hostNames } from "../hard-classes/hard-classes.ts";
import { readText } from "./file-functions.ts";
import { type Argument, type FunctionContext, type FunctionFamily, parameter } from "./function-types.ts";
import { numberAt } from "./number-functions.ts";
import { withoutComments } from "./text-rows.ts";

const parameters = [
  parameter("file of hosts", "path"),
  parameter("comment", "regex"),
  { ...parameter("group size", "int"), range: [2, 64] as const },
];

export const peerFunctions = {
  peers: {
    parameters,
    returns: "slist",
    apply: (args, context, position) => {
      const own = ownGroup(args, context, position);
      return own === undefined ? undefined : list(own.filter((host) => !isThisHost(host, context)));
    },
  },
  peerleader: {
    parameters,
    returns: "string",
    apply: (args, context, position) => {
      const leader = ownGroup(args, context, position)?.[0];
      return leader === undefined ? undefined : scalar(isThisHost(leader, context) ? "localhost" : leader);
    },
  },
  peerleaders: {
    parameters,
    returns: "slist",
    apply: (args, context, position) => {
      const leaders = groupsOf(args, context, position)?.flatMap(([leader]) => leader ?? []);
      return leaders && list(leaders.map((leader) => (isThisHost(leader, context) ? "localhost" : leader)));
    },
  },
} satisfies FunctionFamily;

function groupsOf(args: readonly Argument[], context: FunctionContext, position: Argument["position"]) {
  const text = readText(args, 0, context, position);
  const hosts =
    text &&
    withoutComments(text, args, 1, context)
      ?.split(/\s+/)
      .filter((host) => host !== "");
  if (hosts === undefined || hosts === "") return undefined;
  const size = Math.max(2, numberAt(args, 2));
  return Array.from({ length: Math.ceil(hosts.length / size) }, (_, at) => hosts.slice(at * size, (at + 1) * size));
}

function ownGroup(args: readonly Argument[], context: FunctionContext, position: Argument["position"]) {
  return groupsOf(args, context, position)?.find((group) => group.some((host) => isThisHost(host, context)));
}

function isThisHost(host: string, { facts }: FunctionContext): boolean {
  const { fqhost, uqhost } = hostNames(facts);
  return [fqhost.toLowerCase(), uqhost.toLowerCase()].includes(host.toLowerCase());
}
