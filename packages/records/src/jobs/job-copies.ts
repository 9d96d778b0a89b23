/** Keeps this host's copies of jobs in step with those of its peers. No safety decision depends on that. */
import type { HostId } from "@berth/claims";
import type { Task } from "../task.ts";
import type { Job } from "./job.ts";
import type { JobPeers, JobReading } from "./job-peers.ts";
import type { JobReplica } from "./job-replica.ts";

export interface CopyPorts<J extends Job> {
  readonly self: HostId;
  readonly replica: JobReplica<J>;
  readonly peers: Pick<JobPeers<J>, "read" | "unfinished">;
}

/** Stores a host's version of a job if it is newer. */
export function* fetchJob<J extends Job>(ports: CopyPorts<J>, host: HostId, id: string): Task<JobReading<J>> {
  const reading = yield* ports.peers.read(host, id);
  if (reading.job !== undefined && host !== ports.self) yield* ports.replica.vote(reading.job);
  return reading;
}

/** Fetches the jobs that are unfinished on either host. Call it for each new connection. */
export function* fetchUnfinished<J extends Job>(ports: CopyPorts<J>, host: HostId): Task {
  const ids = yield* ports.peers.unfinished(host);
  for (const id of new Set([...ids, ...ports.replica.unfinished.map((job) => job.id)]))
    yield* fetchJob(ports, host, id);
}
