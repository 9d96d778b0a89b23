import type { StateRecord } from "@berth/records/state-record";
import { disksOf } from "@berth/records/written-disks";
import { plannedDisks } from "../../storage/records/promised-disks.ts";
import { refusal, type TaskSubject } from "../shared/task-context.ts";

/**
 * A restore and its undoing start from the record, which lacks what policy has changed for a guest that is off. They
 * would replace an added disk without naming it, and the next start would remove a disk that they have given back.
 */
export function requireAppliedTargets(
  { deps, guest }: TaskSubject,
  record: StateRecord,
  targets: readonly string[],
): void {
  const promise = deps.policy.promises.get(guest);
  if (promise === undefined) return;
  const versions = [disksOf(record.xml), plannedDisks(promise, record)];
  for (const target of targets) {
    const [has, willHave] = versions.map((disks) => disks.some((disk) => disk.target === target));
    if (has !== willHave)
      throw refusal(
        `policy ${has ? "removes" : "adds"} the disk ${target} at the next start of ${guest}; complete that with a start, or undo it in the policy`,
      );
  }
}
