import type { GuestId } from "@berth/claims";
import { isVolumeFor } from "@berth/domain-xml";
import { answersTo } from "@berth/records/identity/promise-meaning";
import { idOf } from "@berth/records/state-record";
import type { Pool } from "@berth/runtime/config/pool";
import type { TaskDependencies } from "./task-context.ts";

/** Returns the id of the guest's record, or else the tag from which it will get one. */
export function guestIdOf({ startCheck, policy }: TaskDependencies, guest: GuestId): string | undefined {
  const record = startCheck.recordOf(guest);
  return record ? idOf(record) : policy.promises.get(guest)?.id;
}

/** Whether Berth has created the volume for this very guest. A mark of release 0.5.0 has at most its UUID. */
export async function isCreatedFor(deps: TaskDependencies, guest: GuestId, pool: Pool, name: string): Promise<boolean> {
  const [record, id] = [deps.startCheck.recordOf(guest), guestIdOf(deps, guest)];
  if (![record?.guest ?? guest, ...(record?.extension?.formerNames ?? [])].some((each) => isVolumeFor(each, name)))
    return false;
  const marks = await deps.pools.volumes(pool).marks(name);
  const { id: marked, uuid } = marks.find((mark) => mark.guest !== undefined) ?? {};
  if (marked !== undefined && id !== undefined) return answersTo(id, marked);
  return uuid === undefined || record === undefined || uuid === record.uuid;
}
