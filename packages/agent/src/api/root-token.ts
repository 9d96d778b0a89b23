/** What the `berth` command does only for root, the API does only for a client that can read root's token. */

import { AgentError } from "@berth/runtime/agent-error";
import { text } from "../operations/operation.ts";
import { clientUserId } from "./client-user.ts";
import type { RouteContext } from "./route.ts";

export const rootToken = text.optional().describe("The file jobs/policy-token of the state directory.");

/**
 * For the routes that had no token up to release 0.4.0. A client of that time still needs none if it runs as root.
 * @param reason what the request does, as a sentence
 * @throws AgentError NOT_AUTHORISED
 */
export async function requireRoot(
  { agent: { jobs }, response }: RouteContext,
  token: string | undefined,
  reason: string,
): Promise<void> {
  if (token === undefined && (await isRoot({ response }))) return;
  const refuse = (details: Pick<AgentError, "remedy">): never => {
    throw new AgentError("NOT_AUTHORISED", `${reason}, for which access to the socket is not enough`, details);
  };
  await (jobs?.signing ?? refuse({})).authorize(token, "root").catch(refuse);
}

export async function isRoot({ response }: Pick<RouteContext, "response">): Promise<boolean> {
  const user = await clientUserId(response.socket);
  return user !== undefined && (user === 0 || user === process.geteuid?.());
}
