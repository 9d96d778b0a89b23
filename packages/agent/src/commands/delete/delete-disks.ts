import type { GuestId, HostId } from "@berth/claims";
import { guestWord } from "@berth/model";
import { pendingMoves } from "@berth/records/disk-versions";
import { type Deletion, deleteFiles, hasRunAgain } from "@berth/records/jobs/storage/file-deletion";
import { diskHost, readImage } from "@berth/storage";
import { z } from "zod";
import { promiseOf, taskOf } from "../../core/tasks.ts";
import { fleetImageUsers } from "../shared/image-users.ts";
import {
  describeFiles,
  filePorts,
  filesIntent,
  hasLocalFile,
  readIntent,
  requireWritable,
} from "../shared/job-files.ts";
import {
  guestHosts,
  type InterruptedTask,
  type PlannedTask,
  reachableHosts,
  refusal,
  type TaskDependencies,
  type TaskOf,
} from "../shared/task-context.ts";
import { deletableFiles } from "./deletable-files.ts";
import { formerImages } from "./former-images.ts";
import { recordDeletion } from "./kept-disks.ts";

/** `isGone`: every host has answered that it lacks the guest, so a recovery need not wait for one that has died since. */
const deletionIntent = filesIntent.extend({ epoch: z.int(), isGone: z.boolean() });

export async function deleteDisks(
  deps: TaskDependencies,
  guest: GuestId,
  { paths: confirmed, epoch = lastEpoch(deps, guest) }: TaskOf<"delete-disks">,
): Promise<PlannedTask> {
  const { paths: candidates, kept } = await deletableFiles(deps, guest, confirmed);
  for (const [path, user] of await fleetImageUsers(deps, guest, candidates)) kept.set(path, `${user} uses it`);
  const paths = candidates.filter((path) => !kept.has(path) && (confirmed?.includes(path) ?? true));
  // Once the job is committed, a refusal here would make it wait. The removal itself fails instead.
  if (confirmed === undefined) await requireWritable(paths);
  const presence = await presenceOf(deps, guest, paths.length > 0 ? guestHosts(deps) : []);
  const files = await describeFiles(deps, paths);
  const record = deps.records.get(guest);
  for (const place of confirmed === undefined ? await formerImages(deps, guest) : []) {
    const why =
      record && pendingMoves(record).some(({ latest }) => latest === place)
        ? `it has the last writes of ${guest}, which was given another image since`
        : `${guest} no longer uses it`;
    if (!paths.includes(place) && !kept.has(place)) kept.set(place, why);
  }
  for (const { path, seen } of confirmed === undefined ? files : []) {
    const isQcow2 = deps.startCheck.recordOf(guest)?.extension?.sizes?.[path]?.format === "qcow2";
    const layout =
      seen && isQcow2 ? await readImage({ path, stamp: seen, format: "qcow2" }, false, diskHost()) : undefined;
    if (layout?.is === "read" && layout.dataFile !== undefined)
      kept.set(layout.dataFile, `only the header of ${path} names it as its data file`);
  }
  const keptText = (path: string) => `${path} is kept, because ${kept.get(path)}`;
  return {
    sentences: [
      ...paths.map((path) => `${path} is deleted for good.`),
      ...[...kept.keys()].map((path) => `${keptText(path)}.`),
    ],
    paths,
    epoch,
    intent: { version: 1, files, epoch, isGone: presence === undefined },
    isLocal: hasLocalFile(files),
    async run(control) {
      const obstacle = presence ?? (await remove(deps, guest, { files, epoch }));
      if (obstacle !== undefined) throw refusal(obstacle);
      for (const path of confirmed ?? []) if (kept.has(path)) control.warn(keptText(path));
      await recordDeletion(deps, guest);
    },
  };
}

export async function recoverDeletion(subject: InterruptedTask): Promise<"done" | "undone" | { kept: string }> {
  const { deps, guest } = subject;
  const intent = readIntent(deletionIntent, subject);
  if (!intent.isGone && lastEpoch(deps, guest) <= intent.epoch) return "undone";
  const why = intent.isGone ? await remove(deps, guest, intent) : hasRunAgain;
  if (why !== undefined)
    return {
      kept: `disks of ${guest} are kept, because ${why}; \`berth delete ${guestWord(guest)} --disks\` deletes them`,
    };
  await recordDeletion(deps, guest);
  return "done";
}

function remove(deps: TaskDependencies, guest: GuestId, deletion: Deletion): Promise<string | undefined> {
  const ports = {
    ...filePorts(deps, guest),
    epoch: () => lastEpoch(deps, guest),
    presence: () => taskOf(() => presenceOf(deps, guest, reachableHosts(deps))),
  };
  return promiseOf(deleteFiles(ports, deletion));
}

/** The register may name a record that has not reached this host. */
export function lastEpoch({ records, ownership }: TaskDependencies, guest: GuestId): number {
  return Math.max(records.get(guest)?.epoch ?? 0, ownership.guest(guest)?.requiredRecord?.epoch ?? 0);
}

export async function presenceOf(deps: TaskDependencies, guest: GuestId, hosts: readonly HostId[]) {
  const { promises, guarded } = deps.policy.inForce;
  if (guest.includes("/") && deps.backups.formerGuest(guest) === undefined) return `the policy promises ${guest} again`;
  if (
    [...promises, ...guarded].some(({ kind, name, state }) => kind === "guest" && name === guest && state !== "delete")
  )
    return `the policy still promises ${guest}`;
  const unasked = hosts.length === 0 ? undefined : unaskedHost(deps, guest, hosts);
  if (unasked !== undefined)
    return `${unasked} may still run ${guest}; if that machine is off, run \`berth confirm-dead ${unasked}\``;
  for (const host of hosts)
    if ((await deps.rpc.call(host, "guestDetails", { guests: [guest], fresh: true })).items.length > 0)
      return `${host} still has a guest named ${guest}`;
  return undefined;
}

/** Returns a machine that may run the guest and is not among `asked`, because it is silent, removed or replaced. */
function unaskedHost(deps: TaskDependencies, guest: GuestId, asked: readonly HostId[]): HostId | undefined {
  const { host, reason } = deps.ownership.mayRunOn(guest) ?? {};
  if (host === undefined || (host !== deps.home.self && asked.includes(host))) return undefined;
  // A removed host cannot renew an expired lease. Without a pin, `confirm-dead` would not accept its name either.
  const isOver = !guestHosts(deps).includes(host) && (reason === "unfenced" || reason === "unconfined");
  return isOver ? undefined : host;
}
