import type { GuestId } from "@berth/claims";
import { disksByTarget, parseXml, readDisk, volumeNameIn } from "@berth/domain-xml";
import { guestWord } from "@berth/model";
import { ownerObstacle, removeOrRefusal } from "@berth/records/jobs/storage/volume-removal";
import type { DiskSource } from "@berth/storage";
import * as z from "zod";
import { promiseOf, taskOf } from "../../core/tasks.ts";
import { statedDevices } from "../../jobs/policy-edits/hardware-edits.ts";
import { detachedImages, wasDetached } from "../delete/deletable-files.ts";
import { lastEpoch, presenceOf } from "../delete/delete-disks.ts";
import { fleetImageUsers } from "../shared/image-users.ts";
import { readIntent } from "../shared/job-files.ts";
import { isCreatedFor } from "../shared/own-volumes.ts";
import {
  guestHosts,
  type InterruptedTask,
  type PlannedTask,
  reachableHosts,
  refusal,
  type TaskDependencies,
  type TaskOf,
} from "../shared/task-context.ts";
import { diskOf, type GuestVolume, placeOf, type RunningTask, volumeOf, volumesIntent } from "./volume-guest.ts";

/** `isGone`: every host has answered that it lacks the guest. `kept`: why the deletion has failed. */
const deletionIntent = volumesIntent.extend({ epoch: z.int(), isGone: z.boolean(), kept: z.string().optional() });

const isOpenElsewhere = "a process has it open, perhaps a guest of another fleet";

export async function deleteVolumes(
  deps: TaskDependencies,
  guest: GuestId,
  task: TaskOf<"delete-volumes">,
): Promise<PlannedTask> {
  const { epoch = lastEpoch(deps, guest), places: confirmed } = task;
  const candidates = task.pool === undefined ? guestVolumes(deps, guest) : [await leftVolume(deps, task.pool, guest)];
  const all = await Promise.all(
    candidates.map(async (volume) => ({
      volume,
      place: placeOf(deps, volume),
      why: await whyNotOwn(deps, guest, volume, task),
    })),
  );
  // A volume that is kept anyway needs no answer from other hosts.
  const own = all.filter(({ why }) => why === undefined);
  const users = await usersOf(
    deps,
    own.map(({ volume }) => volume),
    guest,
    guestHosts(deps),
  );
  for (const each of own) {
    const { place, volume } = each;
    if (users.has(place)) each.why = `${users.get(place)} uses it`;
    else if (await deps.pools.volumes(volume.pool).isOpen?.(volume.name)) each.why = isOpenElsewhere;
  }
  if (task.pool !== undefined && all[0]?.why !== undefined)
    throw refusal(`${all[0].place} is kept, because ${all[0].why}`);
  const doomed = all.filter(({ place, why }) => why === undefined && confirmed?.includes(place) !== false);
  const presence = await presenceOf(deps, guest, doomed.length > 0 ? guestHosts(deps) : []);
  const intent = { version: 1, volumes: doomed.map(({ volume }) => volume), epoch, isGone: presence === undefined };
  return {
    sentences: all.map(({ place, why }) =>
      why === undefined ? `${place} is deleted for good.` : `${place} is kept, because ${why}.`,
    ),
    places: doomed.map(({ place }) => place),
    epoch,
    intent,
    async run(control) {
      const result = await recoverVolumeDeletion({ ...control, deps, guest, jobId: "", intent }, task);
      if (result === "done") return;
      // The recovery must end the job, even if it runs much later and the storage would then consent.
      if (result !== "undone") await control.save({ ...intent, kept: result.kept });
      throw refusal(presence ?? `volumes of ${guest} are kept`);
    },
  };
}

async function whyNotOwn(
  deps: TaskDependencies,
  guest: GuestId,
  { pool, name }: GuestVolume,
  { pool: named, foreign = false }: TaskOf<"delete-volumes">,
): Promise<string | undefined> {
  const ownerOf = deps.pools.ownerReader(deps.pools.volumes(pool));
  if (named !== undefined) return ownerObstacle(await ownerOf(name), foreign);
  if (detachedImages(deps, guest).includes(placeOf(deps, { pool, name }))) return wasDetached;
  if (foreign) return undefined;
  if (volumeNameIn(name) === undefined) return "Berth has not created it; --foreign-volumes deletes it too";
  if (!hasRunWith(deps, guest, placeOf(deps, { pool, name })) && !(await isCreatedFor(deps, guest, pool, name)))
    return `it was created for another guest, and ${guest} has not run with it; --foreign-volumes deletes it too`;
  // The guest's record or promise names the volume, which is enough for one that states no fleet.
  return (await ownerOf(name)) === "other-fleet"
    ? "another fleet has created it; --foreign-volumes deletes it too"
    : undefined;
}

function hasRunWith({ startCheck }: TaskDependencies, guest: GuestId, place: string): boolean {
  const { disks = [], extension } = startCheck.recordOf(guest) ?? {};
  return disks.some(({ source }) => source.place === place) && !extension?.unopened?.includes(place);
}

export async function recoverVolumeDeletion(
  subject: InterruptedTask,
  task: TaskOf<"delete-volumes">,
): Promise<"done" | "undone" | { kept: string }> {
  const { deps, guest } = subject;
  const { volumes, epoch, isGone, kept } = readIntent(deletionIntent, subject);
  if (kept !== undefined) return { kept };
  const hasRun = lastEpoch(deps, guest) > epoch;
  if (!isGone && !hasRun) return "undone";
  const why = hasRun ? "it has run again" : await presenceOf(deps, guest, reachableHosts(deps));
  const command =
    task.pool === undefined ? `delete ${guestWord(guest)} --disks` : `pool delete-volume ${task.pool} ${guest}`;
  if (why !== undefined)
    return { kept: `volumes of ${guest} are kept, because ${why}; \`berth ${command}\` deletes them` };
  for (const volume of await unusedVolumes(subject, volumes, guest)) {
    const refused = await remove(deps, volume);
    if (refused !== undefined)
      return {
        kept: `${placeOf(deps, volume)} is kept, because ${refused}; correct that, and repeat \`berth ${command}\``,
      };
  }
  return "done";
}

/** Returns the reason if the volume stays. */
async function remove({ pools }: TaskDependencies, { pool, name }: GuestVolume): Promise<string | undefined> {
  const volumes = pools.volumes(pool);
  if (await volumes.isOpen?.(name)) return isOpenElsewhere;
  return promiseOf(
    removeOrRefusal({
      remove: () => taskOf(() => volumes.remove(name)),
      isIntact: () => taskOf(() => volumes.isIntact(name)),
    }),
  );
}

/** @param except the guest whose use of the volumes does not count */
export async function unusedVolumes(
  { deps, warn }: RunningTask,
  volumes: readonly GuestVolume[],
  except: GuestId | undefined,
) {
  const users = await usersOf(deps, volumes, except, reachableHosts(deps));
  for (const [place, user] of users) warn(`${place} is kept, because ${user} uses it`);
  return volumes.filter((volume) => !users.has(placeOf(deps, volume)));
}

function usersOf(
  deps: TaskDependencies,
  volumes: readonly GuestVolume[],
  except: GuestId | undefined,
  hosts: readonly string[],
) {
  return fleetImageUsers(
    deps,
    except,
    volumes.map((volume) => readDisk(diskOf(deps, volume)) as DiskSource),
    hosts,
  );
}

/** The volumes that the guest has written to, and those that policy has given it since. */
function guestVolumes(deps: TaskDependencies, guest: GuestId): readonly GuestVolume[] {
  const parse = parseXml(deps.startCheck.recordOf(guest)?.xml ?? "");
  const disks = new Map([
    ...disksByTarget(statedDevices(deps.policy.promises.get(guest))),
    ...(parse.ok ? disksByTarget(parse.root) : []),
  ]);
  return [...disks].flatMap(
    ([target, element]) => (readDisk(element)?.exclusive && volumeOf(deps, { target, element })) || [],
  );
}

/** A volume that `detach` or `set --pool` has left. Its job has the volume's name in place of a guest's. */
async function leftVolume({ pools }: TaskDependencies, poolName: string, name: string): Promise<GuestVolume> {
  const pool = await pools.named(poolName);
  if (volumeNameIn(name) !== name || !(await pools.volumes(pool).list()).includes(name))
    throw refusal(
      `Berth has created no volume ${name} in the pool ${poolName}; see \`berth pool volumes ${poolName}\``,
    );
  return { pool, name, target: "" };
}
