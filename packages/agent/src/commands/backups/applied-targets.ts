import type { StateRecord } from "@berth/records/state-record";
import { disksOf } from "@berth/records/written-disks";
import { plannedDisks } from "../../storage/records/promised-disks.ts";
import { refusal, type TaskSubject } from "../shared/task-context.ts";

/**
 * A restore and its undoing start from the record, which lacks what policy has changed for a guest that is off. They
 * would replace an added disk unseen, so that is refused. A removal only gets a warning, because a guest that has lost
 * a disk could not complete it.
 */
export function checkAppliedTargets(
  { deps, guest }: TaskSubject,
  record: StateRecord | undefined,
  targets: readonly string[],
): readonly string[] {
  const promise = deps.policy.promises.get(guest);
  if (promise === undefined || record === undefined) return [];
  const [now, next] = [disksOf(record.xml), plannedDisks(promise, record)];
  return targets.flatMap((target) => {
    const [present, planned] = [now, next].map((disks) => disks.find((disk) => disk.target === target));
    if (planned && !present)
      throw refusal(`policy adds the disk ${target} at the next start of ${guest}; try a start first, or detach it`);
    return present && !planned && !next.some(({ source }) => source.place === present.source.place)
      ? `warning: Policy has detached ${target}, so ${guest} starts without it unless you attach the image named above.`
      : [];
  });
}
