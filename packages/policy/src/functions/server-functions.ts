/** Functions that query other hosts over TCP. The configuration must allow them. */

import { scalar } from "../evaluate/policy-value.ts";
import type { ServerQuestion } from "../evaluate/policy-world.ts";
import { itemsOfArgument } from "./collection-argument.ts";
import { type Argument, type FunctionContext, type FunctionFamily, parameter, textAt } from "./function-types.ts";
import { numberAt } from "./number-functions.ts";
import { patternAt } from "./pattern-argument.ts";

const requestParameters = [parameter("port"), parameter("query")];
const limit = parameter("maximum bytes", "int");

export const serverFunctions = {
  readtcp: {
    parameters: [parameter("host"), ...requestParameters, limit],
    returns: "string",
    apply: (args, context, position) => {
      const request = {
        hosts: [textAt(args, 0)],
        port: textAt(args, 1),
        query: textAt(args, 2),
        bytes: numberAt(args, 3),
      };
      const response = queryServers("readtcp", request, context, position)?.[0];
      return response === undefined ? undefined : scalar(response);
    },
  },
  selectservers: {
    parameters: [
      parameter("hosts", "list"),
      ...requestParameters,
      parameter("answer", "regex"),
      limit,
      parameter("array", "name"),
    ],
    returns: "int",
    apply: (args, context, position) => {
      const [hosts, query, pattern] = [itemsOfArgument(args[0], context), textAt(args, 2), patternAt(args, 3, context)];
      if (hosts === undefined || pattern === undefined) return undefined;
      const bytes = query === "" ? 0 : numberAt(args, 4);
      const responses = queryServers(
        "selectservers",
        { hosts, port: textAt(args, 1), query, bytes },
        context,
        position,
      );
      if (responses === undefined) return undefined;
      const fits = (response: string | undefined) =>
        response !== undefined && (query === "" || textAt(args, 3) === "" || pattern.matchesWhole(response) === true);
      const chosen = hosts.filter((_, index) => fits(responses[index]));
      context.setArray(
        textAt(args, 5),
        chosen.map((host, index) => ({ indices: [String(index)], value: scalar(host) })),
      );
      return scalar(String(chosen.length), "int");
    },
  },
} satisfies FunctionFamily;

function queryServers(name: string, request: ServerQuestion, context: FunctionContext, position: Argument["position"]) {
  const responses = context.world.askServers?.(request);
  if (responses !== undefined) return responses;
  const message = `${name} contacts other hosts; it is disabled unless the configuration sets allow_network`;
  context.fail("POLICY_NETWORK_NOT_ALLOWED", message, position, "warning");
  context.recordUncertainty(`${name}, which contacts no host without allow_network`, position);
  return undefined;
}
