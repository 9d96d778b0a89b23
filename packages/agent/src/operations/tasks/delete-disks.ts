import type { GuestId } from "@berth/claims";
import { isSameDisk, sourceAt } from "@berth/records/disks";
import { imageFiles } from "@berth/storage";
import { fleetImageUsers } from "./image-users.ts";
import { guestHosts, inspect, type PlannedTask, refusal, type TaskDependencies, type TaskOf } from "./task-context.ts";

/**
 * Deletes the files that the guest's record shows it to have written. Templates and installers are never among them.
 */
export async function deleteDisks(
  deps: TaskDependencies,
  guest: GuestId,
  { paths: confirmed }: TaskOf<"delete-disks">,
): Promise<PlannedTask> {
  const record = deps.records.get(guest);
  if (record === undefined)
    throw refusal(`${guest} has never run in this fleet, so its disks are not known; delete it without --disks`);
  const bases = record.extension?.bases ?? [];
  const files = [
    ...bases.filter(({ isWritten }) => isWritten),
    ...record.firmware.filter(({ isDirectory }) => !isDirectory),
  ];
  const own = [...record.disks, ...files.map((file) => ({ ...file, source: sourceAt(file.path) }))];
  const found = await inspect(
    deps,
    own.map(({ source }) => source),
  );
  const kept = new Map(
    bases.flatMap(({ path, isWritten }) => (isWritten ? [] : [[path, `${guest} has only read it`]])),
  );
  const candidates: string[] = [];
  for (const [index, recorded] of own.entries()) {
    const here = found[index];
    if (here === undefined || here.status.is === "missing") continue;
    if (here.path === undefined || here.stamp === undefined)
      kept.set(recorded.source.place, "it is not a file; remove it with the tools of its storage");
    else if (isSameDisk(recorded, here)) candidates.push(here.path);
    else kept.set(here.path, `it is not the file that ${guest} wrote`);
  }
  for (const [path, user] of await fleetImageUsers(deps, guest, candidates)) kept.set(path, `${user} uses it`);
  const paths = candidates.filter((path) => !kept.has(path) && (confirmed?.includes(path) ?? true));
  return {
    sentences: [
      ...paths.map((path) => `${path} is deleted for good.`),
      ...[...kept].map(([path, why]) => `${path} is kept, because ${why}.`),
    ],
    paths,
    async run() {
      await requireDeleted(deps, guest);
      await imageFiles.remove(paths);
    },
  };
}

async function requireDeleted(deps: TaskDependencies, guest: GuestId): Promise<void> {
  const { promises, guarded } = deps.policy.inForce;
  if (
    [...promises, ...guarded].some(({ kind, name, state }) => kind === "guest" && name === guest && state !== "delete")
  )
    throw refusal(`the policy still promises ${guest}`);
  for (const host of guestHosts(deps))
    if ((await deps.moves.rpc.call(host, "guestDetails", { guests: [guest], fresh: true })).items.length > 0)
      throw refusal(`${host} still has a guest named ${guest}`);
}
