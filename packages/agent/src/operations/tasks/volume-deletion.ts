import type { GuestId } from "@berth/claims";
import { disksByTarget, parseXml, readDisk, volumeNameIn } from "@berth/domain-xml";
import { guestWord } from "@berth/model";
import type { DiskSource } from "@berth/storage";
import * as z from "zod";
import { statedDevices } from "../policy-edits/hardware-edits.ts";
import { lastEpoch, presenceOf } from "./delete-disks.ts";
import { fleetImageUsers } from "./image-users.ts";
import { readIntent } from "./job-files.ts";
import {
  guestHosts,
  type InterruptedTask,
  type PlannedTask,
  reachableHosts,
  refusal,
  type TaskDependencies,
  type TaskOf,
} from "./task-context.ts";
import { diskOf, type GuestVolume, placeOf, type RunningTask, volumeOf, volumesIntent } from "./volume-guest.ts";

/** `isGone`: every host has answered that it lacks the guest. */
const deletionIntent = volumesIntent.extend({ epoch: z.int(), isGone: z.boolean() });

export async function deleteVolumes(
  deps: TaskDependencies,
  guest: GuestId,
  task: TaskOf<"delete-volumes">,
): Promise<PlannedTask> {
  const { epoch = lastEpoch(deps, guest), places: confirmed, foreign = false } = task;
  const candidates = task.pool === undefined ? guestVolumes(deps, guest) : [await leftVolume(deps, task.pool, guest)];
  const mayDelete = (place: string) => foreign || volumeNameIn(place) !== undefined;
  // A volume that is kept anyway needs no answer from other hosts.
  const deletable = candidates.filter((volume) => mayDelete(placeOf(deps, volume)));
  const users = await usersOf(deps, deletable, guest, guestHosts(deps));
  const whyKept = (place: string) => {
    if (users.has(place)) return `${users.get(place)} uses it`;
    return mayDelete(place) ? undefined : "Berth has not created it; --foreign-volumes deletes it too";
  };
  const all = candidates.map((volume) => ({
    volume,
    place: placeOf(deps, volume),
    why: whyKept(placeOf(deps, volume)),
  }));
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
      const result = await recoverVolumeDeletion({ ...control, deps, guest, jobId: "", intent });
      if (result !== "done") throw refusal(presence ?? `${guest} has run again`);
    },
  };
}

export async function recoverVolumeDeletion(subject: InterruptedTask): Promise<"done" | "undone" | { kept: string }> {
  const { deps, guest } = subject;
  const { volumes, epoch, isGone } = readIntent(deletionIntent, subject);
  const hasRun = lastEpoch(deps, guest) > epoch;
  if (!isGone && !hasRun) return "undone";
  const why = hasRun ? "it has run again" : await presenceOf(deps, guest, reachableHosts(deps));
  if (why !== undefined)
    return {
      kept: `volumes of ${guest} are kept, because ${why}; \`berth delete ${guestWord(guest)} --disks\` deletes them`,
    };
  await removeUnused(subject, volumes, guest);
  return "done";
}

/** @param except the guest whose use of the volumes does not count */
export async function removeUnused(
  { deps, warn }: RunningTask,
  volumes: readonly GuestVolume[],
  except: GuestId | undefined,
) {
  const users = await usersOf(deps, volumes, except, reachableHosts(deps));
  for (const volume of volumes) {
    const place = placeOf(deps, volume);
    if (users.has(place)) warn(`${place} is kept, because ${users.get(place)} uses it`);
    else await deps.pools.volumes(volume.pool).remove(volume.name);
  }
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
