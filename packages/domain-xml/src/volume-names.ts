/**
 * The name of a volume that Berth creates contains the id of its job. So no name is ever used twice, and a job can tell
 * its own volumes from all others. Names are stored in definitions, so their form is fixed.
 */
export function volumeName(guest: string, target: string, jobId: string, isMoved = false): string {
  const plain = (text: string) => text.replace(/[^A-Za-z0-9]+/g, "-").slice(0, 24);
  return `berth-${plain(guest)}-${plain(target)}-${jobId.slice(0, 8)}${isMoved ? "-moved" : ""}`;
}

/** Returns the name of the volume at a disk's source, if Berth has created it. */
export function volumeNameIn(place: string): string | undefined {
  return /(?:^|\/)(berth-[A-Za-z0-9-]+-[\da-f]{8}(?:-moved)?)(?:\.qcow2|\/0)?$/.exec(place)?.[1];
}

/** Whether `berth set --pool` has moved a disk here. An earlier policy then names a disk without its later writes. */
export function isMovedVolume(place: string): boolean {
  return volumeNameIn(place)?.endsWith("-moved") === true;
}

/** Whether a volume has the name that Berth would give to one of this guest. */
export function isVolumeFor(guest: string, name: string): boolean {
  const [, target = "", jobId = "", moved] = /-([^-]+)-([\da-f]{8})(-moved)?$/.exec(name) ?? [];
  return name === volumeName(guest, target, jobId, moved !== undefined);
}
