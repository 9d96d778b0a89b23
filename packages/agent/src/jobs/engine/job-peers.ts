/** Gives `@berth/records/jobs` its calls to other hosts. */
import type { HostId } from "@berth/claims";
import type { JobPeers } from "@berth/records/jobs/job-peers";
import type { Membership } from "../../core/host-context.ts";
import type { Caller } from "../../core/rpc.ts";
import { taskOf } from "../../core/tasks.ts";
import type { jobCalls } from "./job-calls.ts";
import type { GuestJob } from "./job-schema.ts";

export function jobPeers(self: HostId, membership: Membership, rpc: Caller<typeof jobCalls>): JobPeers<GuestJob> {
  return {
    hosts: () =>
      membership.members.members.flatMap(({ hostId, role }) => (role === "observer" || hostId === self ? [] : hostId)),
    vote: (host, job, promise) => taskOf(() => rpc.call(host, "vote", { job, promise })),
    read: (host, id) =>
      taskOf(async () => {
        const { progress, ...entry } = await rpc.call(host, "read", { id });
        return { ...entry, mayBeWorking: progress !== undefined };
      }),
    unfinished: (host) => taskOf(async () => (await rpc.call(host, "unfinished", {})).ids),
    list: (host, afterId) => taskOf(() => rpc.call(host, "list", { afterId })),
    endedRun: (voter, host) => taskOf(async () => (await rpc.call(voter, "endedRun", { host })).run),
  };
}
