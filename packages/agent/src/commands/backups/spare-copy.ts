/** A spare fleet replaces its copy of a guest each night, for as long as that copy is as it was restored. */

import { guestWord } from "@berth/model";
import type { Backup } from "@berth/records/backups/catalog";
import { refreshObstacle } from "@berth/records/backups/last-restore";
import type { FoundDisk } from "@berth/records/disks";
import type { StateRecord } from "@berth/records/state-record";
import { reasonOf } from "@berth/runtime/agent-error";
import { type DiskSource, imageFiles } from "@berth/storage";
import { withMark } from "@berth/storage/volumes";
import { fleetImageUsers } from "../shared/image-users.ts";
import {
  inspect,
  type PlannedTask,
  reachableHosts,
  refusal,
  type TaskOf,
  type TaskSubject,
} from "../shared/task-context.ts";

type Origin = Pick<Backup, "uuid" | "series" | "guestId">;

export function whyNoRefresh(
  guest: string,
  record: StateRecord | undefined,
  backup: Origin,
  found?: ReadonlyMap<string, FoundDisk>,
): string | undefined {
  const why = refreshObstacle(record, backup, found);
  const remedy = `restore it with --as NAME, or first run \`berth delete ${guestWord(guest)}\`, which keeps its disks`;
  return why && `${guest} is not replaced by another fleet's backup, because ${why}; ${remedy}`;
}

export async function requireUntouchedCopy({ deps, guest }: TaskSubject, backup: Origin): Promise<void> {
  const disks = deps.startCheck.recordOf(guest)?.disks.map(({ source }) => source) ?? [];
  const found = new Map((await inspect(deps, disks)).map((each, index) => [disks[index]?.place ?? "", each]));
  const why = whyNoRefresh(guest, deps.startCheck.recordOf(guest), backup, found);
  if (why !== undefined) throw refusal(why);
}

/** The last step of a refresh. It keeps any disk that is not provably the replaced copy, and says why. */
export async function deleteCopy({ deps, guest }: TaskSubject, task: TaskOf<"delete-copy">): Promise<PlannedTask> {
  const remove = async (source: DiskSource): Promise<string | undefined> => {
    const { place } = source;
    const [[here], volume] = [await inspect(deps, [source]), deps.pools.volumeAt(source)];
    if (deps.startCheck.recordOf(guest)?.disks.some((disk) => [disk.source.place, ...disk.backing].includes(place)))
      return `${guest} uses it`;
    if (here?.stamp !== undefined && here.stamp.modifiedMs !== task.modifiedMs[place]) return "it has been written";
    for (const [, user] of await fleetImageUsers(deps, guest, [source], reachableHosts(deps))) return `${user} uses it`;
    if (volume === undefined) await imageFiles.removeDurably(withMark(place));
    else if (await deps.pools.volumes(volume.pool).isOpen?.(volume.name)) return "a process has it open";
    else await deps.pools.volumes(volume.pool).remove(volume.name);
    return undefined;
  };
  return {
    sentences: [],
    isHarmless: true,
    async run(control) {
      for (const source of task.disks) {
        control.check();
        const why = await remove(source).catch(reasonOf);
        if (why !== undefined) control.warn(`${source.place} is kept: ${why}`);
      }
    },
  };
}
