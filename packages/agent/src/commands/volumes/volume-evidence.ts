import type { VolumeEvidence } from "@berth/records/jobs/storage/replica-repair";
import { isAtHome, type TaskDependencies } from "../shared/task-context.ts";

export function evidenceOf(deps: TaskDependencies, volume: string): Promise<VolumeEvidence> {
  return deps.pools.records.evidence(
    volume,
    (guest) => deps.ownership.guest(guest)?.owned === true || isAtHome(deps, guest),
  );
}
