import { AgentError } from "@berth/runtime/agent-error";
import { checkRequest, type OperationRequest } from "../operations/check-request.ts";
import type { RunningAgent } from "./running-agent.ts";

/**
 * Returns why the CLI would refuse a request that is not strict. The API can only warn, because the CLI of earlier
 * releases sends `drain --anyway` as such a request.
 */
export function strictRefusal(request: OperationRequest, agent: Pick<RunningAgent, "snapshot">): string | undefined {
  if (request.strict === true) return undefined;
  const snapshot = agent.snapshot();
  try {
    checkRequest({ ...request, host: request.host ?? snapshot.self, strict: true }, snapshot);
    return undefined;
  } catch (error) {
    if (!(error instanceof AgentError)) throw error;
    return error.code === "REFUSED" ? error.message : undefined;
  }
}
