/** A snapshot names each disk by its path, so that path must lead to the image that has the guest's data. */
import { writeXml, writtenDisks } from "@berth/domain-xml";
import { guestProcess } from "@berth/drivers/libvirt/guest-process";
import { guestWord } from "@berth/model";
import { uuidIn } from "@berth/records/written-disks";
import { diskHost, openFiles, statPaths } from "@berth/storage";
import { nextDefinition } from "../../guests/definitions/next-definition.ts";
import { refusal, type TaskGuest } from "../shared/task-context.ts";

export async function requireCurrentSources(subject: TaskGuest): Promise<void> {
  if (subject.isActive) await requireOpenFiles(subject);
  await requireNextSources(subject);
}

async function requireOpenFiles({ guest, definition, disks }: TaskGuest): Promise<void> {
  const pid = guestProcess({ guest, uuid: uuidIn(writeXml(definition)) })?.pid;
  const files = (pid === undefined ? [] : openFiles(pid)).filter(({ target }) => /^\/(?!dev\/|memfd:)/.test(target));
  const statuses = await statPaths(
    files.map(({ fd }) => `/proc/${pid}/fd/${fd}`),
    diskHost(),
  );
  const open = [...statuses.values()];
  // A file that cannot be examined may be the disk.
  if (open.length === 0 || open.some(({ is }) => is !== "present")) return;
  const other = disks.find(
    ({ file, device, inode }) =>
      file !== undefined &&
      !open.some((each) => each.is === "present" && each.device === device && each.inode === inode),
  );
  if (other !== undefined)
    throw refusal(
      `${other.file} is no longer the file that ${guest} has open; put that file or its mount back, or save the disk with \`berth backup create\``,
    );
}

async function requireNextSources({ deps, guest, definition, isActive }: TaskGuest): Promise<void> {
  const next = writtenDisks((await nextDefinition(deps, guest)) ?? definition);
  for (const { target, source, backing } of writtenDisks(definition)) {
    const place = next.find((disk) => disk.target === target)?.source.place ?? source.place;
    // The definition of a running guest's next start may lack a snapshot.
    if (place === source.place || (isActive && backing.includes(place))) continue;
    const remedy = isActive ? "stop and start it first" : `run \`berth start ${guestWord(guest)}\` first`;
    throw refusal(`the disk ${target} of ${guest} moves to ${place} at its next start; ${remedy}`);
  }
}
