/** Carries every call but the console's. A handler's error reaches the caller with its code, remedy and condition. */
import type { HostId } from "@berth/claims";
import type { PeerNetwork } from "@berth/p2p/peer-network";
import type { RequestOutcome } from "@berth/p2p/requests";
import { AgentError, type AgentErrorCode, conditionOf, reasonOf } from "@berth/runtime/agent-error";
import { withToolSupervisor } from "@berth/storage";
import * as z from "zod";
import type { CallOptions, CallTable } from "./call-table.ts";
import { oldNoticeHandlers, withOldNotices } from "./old-call-notices.ts";
import { Rpc, type RpcNetwork } from "./rpc.ts";
import type { NoticeOf } from "./service.ts";

type Outcome = RequestOutcome<NoticeOf<"job-answer">>;
export type NoResponse = Exclude<Outcome, { readonly kind: "response" }>;

const failureSchema = z.object({ code: z.string(), message: z.string(), remedy: z.string().optional() });

/** The call was not sent, or its response did not arrive. */
export class NoResponseError extends AgentError {
  readonly outcome: NoResponse;

  constructor(outcome: NoResponse, ...error: ConstructorParameters<typeof AgentError>) {
    super(...error);
    this.outcome = outcome;
  }
}

export function createPeerRpc<Calls extends CallTable>(
  network: RpcNetwork & Pick<PeerNetwork, "members">,
  calls: Calls,
): Rpc<Calls> {
  const rpc = new Rpc<Calls>(withOldNotices(network), calls, {
    notices: ["job-call", "job-answer"],
    // A call does the same on this host as on a peer. Killing LVM for a job's sake could leave a guest's disk suspended.
    intercept: (_from, _call, serve) => withToolSupervisor(undefined, serve),
    encodeError(error) {
      const { code = "OPERATION_FAILED", remedy } = error instanceof AgentError ? error : {};
      return { code, message: reasonOf(error), remedy, condition: conditionOf(error) };
    },
    decodeOutcome(outcome, host, options) {
      if (outcome.kind !== "response") throw noResponseError(outcome, host, options);
      const { body, failure } = outcome.response;
      if (failure !== undefined) throw peerError(failure, host, options);
      return body;
    },
  });
  // @until 0.7.0: this line and `withOldNotices` are for peers of release 0.5.0.
  rpc.handlers = { ...rpc.handlers, ...oldNoticeHandlers(network, rpc) };
  return rpc;
}

function peerError(failure: unknown, host: HostId, { namesHost, reservedCodes = [] }: CallOptions): AgentError {
  const { code, message, remedy } = failureSchema.parse(failure);
  const condition = conditionOf(failure);
  // An unknown call has the code NOT_FOUND, which would end a job that can wait for the peer's upgrade.
  const isReserved = reservedCodes.includes(code as AgentErrorCode) || (namesHost && condition === "CALL_UNKNOWN");
  return new AgentError(
    isReserved ? "OPERATION_INVALID" : (code as AgentErrorCode),
    namesHost ? `${host} refused: ${message.slice(0, 1_000)}` : message,
    { condition, ...(remedy !== undefined && { remedy }) },
  );
}

function noResponseError(outcome: NoResponse, host: HostId, { namesHost }: CallOptions): NoResponseError {
  if (!namesHost || outcome.kind === "unanswered") {
    const condition = namesHost && "RESPONSE_LATE";
    return new NoResponseError(outcome, "AGENT_UNREACHABLE", `${host} is not responding`, { condition });
  }
  if (outcome.reason === "unsupported")
    return new NoResponseError(outcome, "NOT_FOUND", `the release on ${host} is too old; upgrade Berth there`);
  const code = outcome.reason === "not-entitled" ? "NOT_AUTHORISED" : "AGENT_UNREACHABLE";
  return new NoResponseError(outcome, code, `the request to ${host} failed (${outcome.reason})`);
}
