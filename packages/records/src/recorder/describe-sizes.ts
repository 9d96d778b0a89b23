/** Measures a guest's image files. Only a run counts, because the files of a stopped guest may be half copied. */
import type { GuestId } from "@berth/claims";
import { writtenChains, type XmlElement } from "@berth/domain-xml";
import { type FoundDisk, isSameDisk } from "../disks.ts";
import { checkedFormat, type ImageFormat, recordedSize } from "../image-sizes.ts";
import type { DiskPorts } from "../ports.ts";
import type { RecordedSize } from "../record-extension.ts";
import type { RecordedDisk, StateRecord } from "../state-record.ts";
import type { Task } from "../task.ts";

export interface SizePorts extends Pick<DiskPorts, "inspectDisks" | "readImage"> {
  /** The size of a running guest's disk as its process sees it. Undefined if the hypervisor does not tell. */
  diskCapacity(guest: GuestId, target: string): Task<number | undefined>;
}

type Sizes = Record<string, RecordedSize>;
type Recorded = Pick<StateRecord, "guest" | "disks" | "extension">;

export interface RunningImages {
  readonly guest: GuestId;
  readonly definition: XmlElement;
  /** What this host has at the paths of the images that the guest has open. */
  readonly found: ReadonlyMap<string, FoundDisk>;
  readonly held: Recorded | undefined;
  readonly isNewRun: boolean;
}

/** Returns the recorded sizes of the images that the guest still has. */
export function keptSizes(disks: readonly RecordedDisk[], held: Recorded | undefined): Sizes {
  const entries = disks.flatMap(({ source, target, backing }) => [
    [source.place, recordedSize(held, source.place, target)],
    ...backing.map((path) => [path, recordedSize(held, path)]),
  ]);
  return Object.fromEntries(entries.filter(([, size]) => size !== undefined));
}

export function* runningSizes(
  ports: SizePorts,
  { guest, definition, found, held, isNewRun }: RunningImages,
): Task<Sizes> {
  const sizes: Sizes = {};
  for (const { target, images } of writtenChains(definition))
    for (const [depth, { source, format: stated }] of images.entries()) {
      const [here, earlier] = [found.get(source.place), held?.extension?.sizes?.[source.place]];
      const format = checkedFormat(stated);
      if (format === undefined) continue;
      const isSameRun = !isNewRun && earlier?.format === format && earlier.stoppedMs === undefined;
      const isFollowed = format === "raw" && depth === 0;
      let size = isSameRun && !isFollowed ? earlier : yield* measure(ports, format, here);
      if (isSameRun && size !== undefined && size.virtualBytes < earlier.virtualBytes) {
        // Only the guest's process knows whether the disk was shrunk, or the file was cut behind its back.
        const capacity = yield* ports.diskCapacity(guest, target);
        if (capacity === undefined || capacity > size.virtualBytes) size = earlier;
      }
      // A new run may have begun on a smaller disk, so it inherits nothing.
      size ??= isSameRun ? earlier : undefined;
      if (size !== undefined) sizes[source.place] = size;
    }
  return sizes;
}

/** Returns the sizes with which a guest has stopped. A file that has become shorter is already being overwritten. */
export function* finalSizes(ports: SizePorts, { disks, extension }: Recorded): Task<Sizes> {
  const sizes = { ...extension?.sizes };
  const open = disks.filter(({ source }) => sizes[source.place] && sizes[source.place]?.stoppedMs === undefined);
  const found = open.length === 0 ? [] : yield* ports.inspectDisks(open.map(({ source }) => source));
  for (const [index, disk] of open.entries()) {
    const [here, earlier] = [found[index] as FoundDisk, sizes[disk.source.place] as RecordedSize];
    if (here.stamp === undefined || here.stamp.bytes < earlier.fileBytes || !isSameDisk(disk, here)) continue;
    const { virtualBytes, fileBytes } = (yield* measure(ports, earlier.format, here)) ?? {};
    if (virtualBytes !== undefined && fileBytes !== undefined)
      sizes[disk.source.place] = { ...earlier, virtualBytes, fileBytes, stoppedMs: here.stamp.modifiedMs };
  }
  return sizes;
}

/** Returns the guests with a raw disk that no longer has its recorded size. libvirt reports no event for a resize. */
export function* resizedGuests(ports: SizePorts, records: readonly Recorded[]): Task<readonly GuestId[]> {
  const raw = records.flatMap(({ guest, disks, extension }) =>
    disks.flatMap(({ source }) => {
      const size = extension?.sizes?.[source.place];
      return size?.format === "raw" ? { guest, source, size } : [];
    }),
  );
  const found = raw.length === 0 ? [] : yield* ports.inspectDisks(raw.map(({ source }) => source));
  return raw.flatMap(({ guest, size }, index) =>
    (found[index]?.stamp?.bytes ?? size.fileBytes) === size.fileBytes ? [] : guest,
  );
}

function* measure(ports: SizePorts, format: ImageFormat, here: FoundDisk | undefined): Task<RecordedSize | undefined> {
  const { path, inode, stamp } = here ?? {};
  if (path === undefined || stamp === undefined) return undefined;
  if (format === "raw") return { format, virtualBytes: stamp.bytes, fileBytes: stamp.bytes };
  const layout = yield* ports.readImage({ path, inode, stamp, format }, false);
  if (layout.is !== "read") return undefined;
  return {
    format,
    virtualBytes: layout.virtualBytes,
    fileBytes: stamp.bytes,
    ...(layout.shortfall && { isShort: true }),
  };
}
