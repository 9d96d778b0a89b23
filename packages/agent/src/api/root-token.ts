/** What the `berth` command does only for root, the API does only for a client that can read root's token. */

import { AgentError } from "@berth/runtime/agent-error";
import { text } from "../operations/operation.ts";
import type { RunningAgent } from "./running-agent.ts";

export const rootToken = text.optional().describe("The file jobs/policy-token of the state directory.");

/** @param reason what the request does, as a sentence @throws AgentError NOT_AUTHORISED */
export async function requireRoot({ jobs }: RunningAgent, token: string | undefined, reason: string): Promise<void> {
  const refuse = (details: Pick<AgentError, "remedy">): never => {
    throw new AgentError("NOT_AUTHORISED", `${reason}, for which access to the socket is not enough`, details);
  };
  await (jobs?.signing ?? refuse({})).authorize(token, "root").catch(refuse);
}
