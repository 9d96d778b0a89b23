/** Copies a guest's disks into a backup's folder, and reads of each as little as the evidence allows. */
import { hash } from "node:crypto";
import { writeInline } from "@berth/domain-xml";
import type { TopImage } from "@berth/drivers/libvirt/guest-bitmaps";
import type { GuestImages } from "@berth/drivers/libvirt/guest-images";
import { bitmapName, type DiskFacts, type Lineage, type Method, methodFor } from "@berth/records/backups/backup-method";
import { type BackedUpDisk, type Backup, type Folder, levels, type Manifest } from "@berth/records/backups/catalog";
import { imageFiles, layoutParts, runTool } from "@berth/storage";
import { BackupImages, DamagedBase, exportBytes, type NbdAddress } from "@berth/storage/backups";
import { withExport, withStoppedDisk } from "../shared/disk-export.ts";
import { withinReserve } from "../shared/free-space.ts";
import type { DiskGuest, TaskControl, TaskDisk } from "../shared/task-context.ts";

export interface CopyJob extends Pick<DiskGuest, "deps" | "guest" | "jobId">, TaskControl {
  readonly folder: Folder;
  readonly nowMs: number;
  readonly last: Backup | undefined;
  readonly alwaysScans: boolean;
  lineageFor(disks: readonly Pick<BackedUpDisk, "target" | "bytes">[]): Lineage;
}

export interface CopiedDisk extends Pick<BackedUpDisk, "target" | "bytes" | "method" | "scannedMs" | "stamps"> {
  readonly files: Manifest["files"];
  readonly readBytes: number;
  readonly missed: number;
}

interface Source extends Omit<DiskFacts, "nowMs" | "alwaysScans"> {
  open<Result>(
    signal: AbortSignal,
    use: (address: NbdAddress, signal: AbortSignal) => Promise<Result>,
  ): Promise<Result>;
  /** Undefined if QEMU refuses. */
  serveBitmap?(): Promise<(NbdAddress & { readonly context: string }) | undefined>;
}

const addressOf = ({ nbd }: imageFiles.ImageFile) => nbd as NbdAddress;

/** @param atMoment runs while the guest's file systems are frozen */
export async function copyRunning(
  job: CopyJob,
  running: GuestImages,
  disks: readonly TaskDisk[],
  atMoment: () => Promise<void>,
) {
  const targets = disks.map(({ target }) => target);
  // The new bitmap begins before the export, and the last one is copied after that, so neither names too little.
  const tops = await renewBitmaps(job, running, targets).catch(() => new Map<string, TopImage>());
  return withExport(
    job,
    running,
    targets,
    async (exported, signal, scratchFiles) => {
      const sources: Source[] = [];
      for (const target of targets) {
        const [address, top] = [addressOf(exported.get(target) as imageFiles.ImageFile), tops.get(target)];
        let served: ReturnType<NonNullable<Source["serveBitmap"]>> | undefined;
        const serve = async () => {
          const [node = "", last] = [top?.node, bitmapName(job.last as Backup)];
          return { ...address, ...(await running.bitmaps.serve(node, last, scratchFiles.get(target) ?? "")) };
        };
        sources.push({
          target,
          bytes: await exportBytes(address),
          bitmaps: top?.bitmaps ?? [],
          stoppedEpoch: undefined,
          open: (inner, use) => use(address, inner),
          serveBitmap: () => (served ??= serve().catch(() => undefined)),
        });
      }
      return copyAll({ ...job, signal }, sources);
    },
    atMoment,
  );
}

/** Keeps the last backup's bitmap until the next backup, in case this one fails. */
async function renewBitmaps(
  { folder, last, alwaysScans }: CopyJob,
  { bitmaps }: GuestImages,
  targets: readonly string[],
) {
  const tops = new Map([...(await bitmaps.topImages())].filter(([target]) => targets.includes(target)));
  for (const { node, bitmaps: present } of tops.values()) {
    const isSpent = (name: string) => name.startsWith(bitmapName({ name: "" })) && name !== (last && bitmapName(last));
    for (const { name } of present) if (isSpent(name)) await bitmaps.remove(node, name);
    if (!alwaysScans && !last?.distrustsBitmaps) await bitmaps.add(node, bitmapName(folder));
  }
  return tops;
}

export async function copyStopped(job: CopyJob, disks: readonly TaskDisk[]) {
  const { deps, guest, last } = job;
  const sources: Source[] = [];
  for (const disk of disks) {
    const open: Source["open"] = (signal, use) =>
      withStoppedDisk(deps, disk, signal, (image, inner) => use(addressOf(image), inner));
    const [stamps, saved] = [await stampsOf(job, disk), last?.disks.find(({ target }) => target === disk.target)];
    const isSame = stamps !== undefined && stamps.join() === saved?.stamps?.join();
    const bytes = isSame ? saved.bytes : await open(job.signal, exportBytes);
    const stoppedEpoch = deps.startCheck.recordOf(guest)?.epoch;
    sources.push({ target: disk.target, bytes, stamps, bitmaps: [], stoppedEpoch, open });
  }
  return copyAll(job, sources);
}

/** Returns the path, inode, size and times of each file of a disk. Undefined unless it is a chain of plain files. */
async function stampsOf({ deps, guest, signal }: CopyJob, disk: TaskDisk): Promise<readonly string[] | undefined> {
  const recorded = deps.startCheck.recordOf(guest)?.disks.find(({ target }) => target === disk.target);
  const isPlain = layoutParts(disk.element).length === 0;
  if (disk.file === undefined || recorded?.source.place !== disk.file || !isPlain) return undefined;
  // An image can keep its data in a further file.
  const chain = await imageFiles.plainFiles({ path: disk.file, format: disk.format }).catch(() => undefined);
  if (chain === undefined) return undefined;
  const files = new Set([...chain, ...recorded.backing]);
  const stat = ["stat", "-L", "--cached=never", "--printf=%F %i %s %.9Y %.9Z %n\\0", "--"] as const;
  const lines = await runTool([...stat, ...files], { signal }).catch(() => "");
  const stamps = lines.split("\0").slice(0, -1);
  const areFiles = stamps.length > 0 && stamps.every((stamp) => stamp.startsWith("regular"));
  // The definition says how the files are read.
  return areFiles ? [...stamps, hash("sha256", writeInline(disk.element)).slice(0, 16)] : undefined;
}

async function copyAll(job: CopyJob, sources: readonly Source[]) {
  const lineage = job.lineageFor(sources);
  try {
    return await copyOnto(job, sources, lineage);
  } catch (error) {
    if (!(error instanceof DamagedBase) || job.signal.aborted) throw error;
    job.warn(`a new chain begins, because ${error.message}`);
    await job.deps.backups.directory().empty(job.folder, job.signal);
    return copyOnto(job, sources, { level: levels.day, base: [], since: [] });
  }
}

async function copyOnto(job: CopyJob, sources: readonly Source[], lineage: Lineage) {
  const directory = job.deps.backups.directory();
  const images = new BackupImages(directory, job.folder);
  const disks: CopiedDisk[] = [];
  // The directory may share its file system with guests, which pause when that is full.
  await withinReserve(new Set([directory.path]), job.signal, async (outer) => {
    for (const [index, source] of sources.entries()) {
      const { target, bytes, stamps } = source;
      const onProgress = (fraction: number) => job.onProgress((index + fraction) / sources.length, "copying");
      const planned = methodFor(lineage, { ...source, nowMs: job.nowMs, alwaysScans: job.alwaysScans });
      const usesBitmap = planned === "bitmap" || planned === "audit";
      const served = usesBitmap ? await source.serveBitmap?.() : undefined;
      const bitmap = served && { ...served, isTrusted: planned === "bitmap" };
      const write = (address: NbdAddress | undefined, signal: AbortSignal) =>
        images.write(target, { ...lineage, source: address, diskBytes: bytes, bitmap }, { signal, onProgress });
      const written = await (planned === "unchanged" ? write(undefined, outer) : source.open(outer, write));
      const method: Method = written.method ?? (usesBitmap && served === undefined ? "scan" : planned);
      const isScan = method === "scan" || method === "audit";
      const scannedMs = isScan ? job.nowMs : job.last?.disks.find((disk) => disk.target === target)?.scannedMs;
      disks.push({ ...written, target, bytes, method, scannedMs, stamps });
    }
  });
  return { lineage, disks };
}
