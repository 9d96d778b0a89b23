/** A snapshot names each disk by its path, so that path must lead to the image that has the guest's data. */
import { writeXml, writtenDisks } from "@berth/domain-xml";
import { guestProcess } from "@berth/drivers/libvirt/guest-process";
import { guestWord } from "@berth/model";
import { uuidIn } from "@berth/records/written-disks";
import { diskHost, openFiles, type PathStatus, statPaths } from "@berth/storage";
import { nextDefinition } from "../../guests/definitions/next-definition.ts";
import { refusal, type TaskGuest } from "../shared/task-context.ts";

export async function requireCurrentSources(subject: TaskGuest): Promise<void> {
  if (subject.isActive) await requireOpenFiles(subject);
  await requireNextSources(subject);
}

async function requireOpenFiles({ guest, definition, disks }: TaskGuest): Promise<void> {
  const pid = guestProcess({ guest, uuid: uuidIn(writeXml(definition)) })?.pid;
  if (pid === undefined) return;
  const all = openFiles(pid);
  const paths = all.flatMap(({ fd, target }) => (/^\/(?!dev\/|memfd:)/.test(target) ? `/proc/${pid}/fd/${fd}` : []));
  const open = all.length === 0 ? undefined : [...(await statPaths(paths, diskHost())).values()];
  const problem = openFileProblem(guest, disks, open);
  if (problem !== undefined) throw refusal(`${problem}, or save the disk with \`berth backup create\``);
}

/** @param open the files that the guest's process has open, or undefined if they cannot be listed */
export function openFileProblem(
  guest: string,
  disks: readonly Pick<TaskGuest["disks"][number], "file" | "device" | "inode">[],
  open: readonly PathStatus[] | undefined,
): string | undefined {
  const other = disks.find(
    ({ file, device, inode }) =>
      file !== undefined &&
      !open?.some((each) => each.is === "present" && each.device === device && each.inode === inode),
  );
  if (other === undefined) return undefined;
  return open === undefined || open.some(({ is }) => is === "unknown" || is === "denied")
    ? `the agent cannot check that ${other.file} is the file that ${guest} has open; try again once its storage responds`
    : `${other.file} is no longer the file that ${guest} has open; put that file or its mount back`;
}

async function requireNextSources({ deps, guest, definition, isActive }: TaskGuest): Promise<void> {
  const next = writtenDisks((await nextDefinition(deps, guest)) ?? definition);
  for (const { target, source, backing } of writtenDisks(definition)) {
    const place = next.find((disk) => disk.target === target)?.source.place ?? source.place;
    // The definition of a running guest's next start may lack a snapshot.
    if (place === source.place || (isActive && backing.includes(place))) continue;
    const remedy = isActive
      ? "undo that change of the policy, or stop the guest, bring that image up to date, and start it"
      : `run \`berth start ${guestWord(guest)}\` first`;
    throw refusal(`the disk ${target} of ${guest} moves to ${place} at its next start; ${remedy}`);
  }
}
