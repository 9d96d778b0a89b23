/** Functions that query other hosts over TCP. The configuration must allow them. */

import { scalar } from "../evaluate/policy-value.ts";
import type { ServerQuestion } from "../evaluate/policy-world.ts";
import { itemsOfArgument } from "./collection-argument.ts";
import { type Argument, type FunctionContext, type FunctionFamily, parameter, textAt } from "./function-types.ts";
import { numberAt } from "./number-functions.ts";
import { patternAt } from "./pattern-argument.ts";

const question = [parameter("port"), parameter("query")];
const limit = parameter("maximum bytes", "int");

export const serverFunctions = {
  readtcp: {
    parameters: [parameter("host"), ...question, limit],
    returns: "string",
    apply: (args, context, position) => {
      const asked = {
        hosts: [textAt(args, 0)],
        port: textAt(args, 1),
        query: textAt(args, 2),
        bytes: numberAt(args, 3),
      };
      const answer = ask("readtcp", asked, context, position)?.[0];
      return answer === undefined ? undefined : scalar(answer);
    },
  },
  selectservers: {
    parameters: [
      parameter("hosts", "list"),
      ...question,
      parameter("answer", "regex"),
      limit,
      parameter("array", "name"),
    ],
    returns: "int",
    apply: (args, context, position) => {
      const [hosts, query, pattern] = [itemsOfArgument(args[0], context), textAt(args, 2), patternAt(args, 3, context)];
      if (hosts === undefined || pattern === undefined) return undefined;
      const bytes = query === "" ? 0 : numberAt(args, 4);
      const answers = ask("selectservers", { hosts, port: textAt(args, 1), query, bytes }, context, position);
      if (answers === undefined) return undefined;
      const fits = (answer: string | undefined) =>
        answer !== undefined && (query === "" || textAt(args, 3) === "" || pattern.matchesWhole(answer) === true);
      const chosen = hosts.filter((_, index) => fits(answers[index]));
      context.setArray(
        textAt(args, 5),
        chosen.map((host, index) => ({ indices: [String(index)], value: scalar(host) })),
      );
      return scalar(String(chosen.length), "int");
    },
  },
} satisfies FunctionFamily;

function ask(name: string, asked: ServerQuestion, context: FunctionContext, position: Argument["position"]) {
  const answers = context.world.askServers?.(asked);
  if (answers !== undefined) return answers;
  const message = `${name} contacts other hosts; it is disabled unless the configuration sets allow_network`;
  context.fail("POLICY_NETWORK_NOT_ALLOWED", message, position, "warning");
  context.doubt(`${name}, which contacts no host without allow_network`, position);
  return undefined;
}
