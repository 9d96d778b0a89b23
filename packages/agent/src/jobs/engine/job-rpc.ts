/** The calls between agents about jobs. Their names and fields are part of the wire format. */

import type { NoticeChannel } from "@berth/p2p/agent-notice";
import type { PeerNetwork } from "@berth/p2p/peer-network";
import { AgentError } from "@berth/runtime/agent-error";
import { withToolSupervisor } from "@berth/storage";
import * as z from "zod";
import { backupCalls } from "../../commands/backups/backup-calls.ts";
import { Rpc } from "../../core/rpc.ts";
import { poolCalls, poolTimeoutsMs } from "../../pools/pool-calls.ts";
import {
  ballotSchema,
  caughtUpSchema,
  entrySchema,
  errorOf,
  failureOf,
  failureSchema,
  jobSchema,
  progressSchema,
  pushedSchema,
  runSchema,
} from "./job-schema.ts";

const nothing = z.object({});
const withJob = z.object({ job: jobSchema });
const withId = z.object({ id: z.string() });

const calls = {
  ...poolCalls,
  ...backupCalls,
  vote: [
    withJob.extend({ promise: ballotSchema.optional() }),
    entrySchema.extend({ isAccepted: z.boolean(), countsIn: z.int() }),
  ],
  unfinished: [nothing, z.object({ ids: z.array(z.string()) })],
  list: [
    z.object({ afterId: z.string() }),
    z.object({
      config: z.int(),
      caughtUp: caughtUpSchema.optional(),
      ids: z.array(z.string()).readonly(),
      hasMore: z.boolean(),
    }),
  ],
  /** `progress` is set while the host may be working on the job. */
  read: [withId, entrySchema.partial().extend({ progress: progressSchema.optional() })],
  endedRun: [z.object({ host: z.string() }), z.object({ run: runSchema.optional() })],
  start: [withJob, withJob],
  cancel: [withId, nothing],
  mayPush: [withJob, nothing],
  push: [withJob, pushedSchema],
  findPush: [withJob, z.object({ pushed: pushedSchema.optional() })],
} as const;

const timeoutsMs: Partial<Record<keyof typeof calls, number>> = {
  ...poolTimeoutsMs,
  checkBackups: 150_000,
  fetchFirmware: 10_000,
  read: 3_000,
  endedRun: 3_000,
  start: 50_000,
  push: 600_000,
  findPush: 600_000,
};

export type JobRpc = Rpc<typeof calls, "job-call", "job-answer">;

/** A handler's error reaches the caller with its code. */
export function createJobRpc(
  network: Pick<NoticeChannel, "sendNotice"> & Pick<PeerNetwork, "self" | "onPeerDown">,
): JobRpc {
  return new Rpc(network.self, network, {
    calls,
    notices: ["job-call", "job-answer"],
    options: (call) => ({ timeoutMs: timeoutsMs[call] ?? 20_000, endOnPeerDown: network }),
    // A call does the same on this host as on a peer. Killing LVM for a job's sake could leave a guest's disk suspended.
    intercept: (_from, _call, serve) => withToolSupervisor(undefined, serve),
    encodeResponse: (body) => ({ body }),
    encodeError: (error) => ({ body: null, failure: failureOf(error) }),
    decodeOutcome(outcome, host) {
      if (outcome.kind === "response") {
        const { body, failure } = outcome.response;
        if (failure !== undefined) throw errorOf(failureSchema.parse(failure));
        return body;
      }
      throw new AgentError("AGENT_UNREACHABLE", `${host} is not responding`);
    },
  });
}
