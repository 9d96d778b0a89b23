import type { NoticeChannel } from "@berth/p2p/agent-notice";
import type { PeerNetwork } from "@berth/p2p/peer-network";
import { AgentError, conditionOf, reasonOf } from "@berth/runtime/agent-error";
import { Rpc } from "../core/rpc.ts";
import { type Call, moveCalls } from "./calls.ts";
import { lastingPeerDowns } from "./link/lost-peers.ts";

/** How long a paused guest waits for its destination. */
export const pausedMaxMs = 15_000;

/** `prepare` starts a process, and the guest is paused during `finish`. Unlisted calls are served from memory. */
const timeoutsMs: Partial<Record<Call, number>> = {
  plan: 50_000,
  examine: 20_000,
  prepare: 120_000,
  probePorts: 15_000,
  signPolicy: 20_000,
  planTask: 55_000,
  imageUsers: 45_000,
  keptDisks: 30_000,
  snapshots: 20_000,
  exportGuest: 20_000,
  guestDetails: 20_000,
  hostHas: 15_000,
  inspectImage: 55_000,
  inspectDirectory: 15_000,
  inspectLink: 20_000,
  inspectShutdown: 30_000,
  retryLiveChanges: 20_000,
  finish: pausedMaxMs,
  forgetCheckpoints: 30_000,
  defineCheckpoint: 30_000,
};
const defaultTimeoutMs = 5_000;
/**
 * Calls that fail as soon as the peer is lost. Before the transfer nothing is lost by that, and after it a failover
 * to this host would wait for them. Calls during the transfer may still succeed after a reconnection, which saves the
 * migration.
 */
const endsWithPeer: ReadonlySet<Call> = new Set(["examine", "prepare", "forgetCheckpoints", "defineCheckpoint"]);

export type MigrationRpc = Rpc<typeof moveCalls, "move-call", "move-answer">;

/**
 * If a call is lost, the migration fails and the guest keeps running. Calls throw AgentError NOT_FOUND if the peer's
 * release is outdated, NOT_AUTHORISED, AGENT_UNREACHABLE, or OPERATION_INVALID with the handler's error.
 */
export function createMigrationRpc(
  network: Pick<NoticeChannel, "sendNotice"> & Pick<PeerNetwork, "self" | "onPeerDown" | "onPeerUp">,
): MigrationRpc {
  return new Rpc(network.self, network, {
    calls: moveCalls,
    notices: ["move-call", "move-answer"],
    options: (call) => ({
      timeoutMs: timeoutsMs[call] ?? defaultTimeoutMs,
      endOnPeerDown: endsWithPeer.has(call) ? lastingPeerDowns(network) : undefined,
    }),
    encodeResponse: (body) => ({ body }),
    encodeError(error) {
      const condition = conditionOf(error);
      return { body: null, refusal: reasonOf(error).slice(0, 1_000), ...(condition && { condition }) };
    },
    decodeOutcome(outcome, host) {
      if (outcome.kind === "unanswered")
        throw new AgentError("AGENT_UNREACHABLE", `${host} is not responding`, { condition: "RESPONSE_LATE" });
      if (outcome.kind === "dropped") {
        const { reason } = outcome;
        if (reason === "unsupported")
          throw new AgentError("NOT_FOUND", `the release on ${host} is too old; upgrade Berth there`);
        const code = reason === "not-entitled" ? "NOT_AUTHORISED" : "AGENT_UNREACHABLE";
        throw new AgentError(code, `the request to ${host} failed (${reason})`);
      }
      const { refusal, body } = outcome.response;
      if (refusal !== undefined)
        throw new AgentError("OPERATION_INVALID", `${host} refused: ${refusal}`, {
          condition: conditionOf(outcome.response),
        });
      return body;
    },
  });
}
