/** Identifies the images below a guest's disks, and the overlays that it has left. */
import { type FoundDisk, fingerprintOf, isFound, isSameDisk, sourceAt } from "../disks.ts";
import type { DiskPorts } from "../ports.ts";
import { type ExtensionChange, firstAndLast, type RecordedBase, rememberedMax } from "../record-extension.ts";
import { isSameValue } from "../same-value.ts";
import type { RecordedDisk, StateRecord } from "../state-record.ts";
import type { Task } from "../task.ts";
import { chainOf, isNewDisk } from "../written-disks.ts";

/** `new run`: the start check has just accepted the images. `at home`: an operator may have restored them. */
export type ImageOccasion = "new run" | "same run" | "at home";

export interface RunningJobs {
  /** Whether a block job is writing to a backing image. */
  readonly isCommitting: boolean;
  readonly backupFiles: readonly string[];
}

interface Subject {
  readonly disks: readonly RecordedDisk[];
  /** What this host has at the paths of some of the disks. */
  readonly found: ReadonlyMap<string, FoundDisk>;
  readonly held: StateRecord | undefined;
  readonly occasion: ImageOccasion;
  readonly jobs: RunningJobs | undefined;
}

interface DescribedImages {
  readonly change: ExtensionChange;
  /** What this host has at the paths of the disks and backing images, unless it is another file than the recorded one. */
  readonly identified: ReadonlyMap<string, FoundDisk>;
  readonly isIncomplete: boolean;
}

export function* describeImages(
  ports: Pick<DiskPorts, "inspectDisks" | "imageDigest">,
  subject: Subject,
): Task<DescribedImages> {
  const { disks, held, jobs, occasion } = subject;
  const isCommitting = jobs?.isCommitting === true;
  const backupFiles = [...new Set([...(held?.extension?.backupFiles ?? []), ...(jobs?.backupFiles ?? [])])].slice(
    -rememberedMax,
  );
  const used = new Set(disks.flatMap(chainOf));
  const below = [...new Set(disks.flatMap(({ source, backing }) => (source.type === "network" ? [] : backing)))].filter(
    isPath,
  );
  const left = (held?.disks ?? []).flatMap((disk) => overlaysLeft(chainOf(disk), used)).filter(isPath);
  const paths = [...below, ...left];
  const inspected = paths.length === 0 ? [] : yield* ports.inspectDisks(paths.map(sourceAt));
  const found = new Map([...subject.found, ...inspected.map((each, index) => [paths[index] ?? "", each] as const)]);
  const mayBeCommitted = isCommitting || held?.extension?.isCommitting === true || left.length > 0;
  const bases: RecordedBase[] = [];
  let isIncomplete = false;
  for (const path of below) {
    const here = found.get(path) as FoundDisk;
    const base = baseAt(path, here, subject, mayBeCommitted);
    if (base === undefined) continue;
    const lacksDigest =
      !base.isWritten && base.digest === undefined && base.stamp !== undefined && isUnchanged(base, here);
    const digest = lacksDigest ? yield* ports.imageDigest(path) : undefined;
    isIncomplete ||= here.status.is === "unknown" || (lacksDigest && digest === undefined);
    bases.push(digest === undefined ? base : { ...base, digest });
  }
  const images = [...disks.map((disk) => ({ ...disk, path: disk.source.place })), ...bases];
  const identified = new Map(
    images.flatMap((image) => {
      const here = found.get(image.path);
      return here !== undefined && isSameDisk(image, here) ? [[image.path, here] as const] : [];
    }),
  );
  const retired = [
    // A refused start leaves a definition that names a deleted guest's former disk, so only a run ends that entry.
    ...(held?.extension?.retired ?? []).filter(
      ({ path, bytes }) => !used.has(path) || (bytes !== undefined && occasion !== "new run"),
    ),
    ...left.flatMap((path) => {
      const modifiedMs = found.get(path)?.stamp?.modifiedMs;
      return modifiedMs === undefined ? [] : [{ path, modifiedMs }];
    }),
  ].slice(-rememberedMax);
  const gone = (held?.disks ?? []).flatMap((disk) =>
    chainOf(disk).some((each) => used.has(each)) ? [] : disk.source.place,
  );
  // Policy may still name the image on which the guest has begun.
  const isWritten = (place: string) => held?.extension?.bases?.some((base) => base.path === place && base.isWritten);
  const first = (held?.disks ?? []).flatMap(({ backing }) => backing.findLast(isWritten) ?? []);
  const formerDisks = firstAndLast(
    [...new Set([...(held?.extension?.formerDisks ?? []), ...first, ...gone])].filter((place) => !used.has(place)),
  );
  const formerBases = formerDisks.flatMap((place) => {
    const disk = held?.disks.find(({ source }) => source.place === place);
    const backing = disk?.backing ?? held?.extension?.formerBases?.[place] ?? [];
    return backing.length === 0 ? [] : [[place, backing]];
  });
  const mounts = [...images.map(({ path }) => path), ...formerDisks].flatMap((path) => {
    const mount = identified.has(path) ? identified.get(path)?.mount : held?.extension?.mounts?.[path];
    return mount === undefined ? [] : [[path, mount]];
  });
  return {
    change: {
      bases,
      formerDisks,
      formerBases: Object.fromEntries(formerBases),
      backupFiles,
      retired,
      mounts: Object.fromEntries(mounts),
      isCommitting: isCommitting || undefined,
    },
    identified,
    isIncomplete,
  };
}

/** Whether the file is on its recorded mount. A file that an unmount has exposed must not count as a restored one. */
export function isOnSameMount(held: StateRecord | undefined, place: string, { mount }: FoundDisk): boolean {
  return mount !== undefined && mount === held?.extension?.mounts?.[place];
}

export function isUnchanged(base: RecordedBase, here: FoundDisk): boolean {
  return isSameDisk(base, here) && (here.stamp === undefined || isSameValue(base.stamp ?? here.stamp, here.stamp));
}

/** Describes a backing image. One that was replaced keeps its recorded identity, so that the next start detects it. */
function baseAt(
  path: string,
  here: FoundDisk,
  { disks, held, occasion }: Subject,
  mayBeCommitted: boolean,
): RecordedBase | undefined {
  const top = held?.disks.find(({ source, ids }) => source.place === path && ids.length > 0);
  const written = (image: FoundDisk | RecordedDisk) => ({ path, ...fingerprintOf(image), isWritten: true as const });
  const earlier: RecordedBase | undefined = top
    ? written(top)
    : held?.extension?.bases?.find((base) => base.path === path && base.ids.length > 0);
  if (!isFound(here))
    return earlier ?? (here.status.is === "missing" ? undefined : { path, shared: here.shared, ids: [] });
  const fresh = { path, ...fingerprintOf(here), ...(here.stamp && { stamp: here.stamp }) };
  if (earlier === undefined) return isLaterOverlay(path, disks, held) ? written(here) : fresh;
  if (earlier.isWritten) {
    const isRestored = occasion === "at home" && earlier.shared === here.shared && isOnSameMount(held, path, here);
    return occasion === "new run" || isRestored ? written(here) : earlier;
  }
  if (isUnchanged(earlier, here)) return earlier;
  if (mayBeCommitted && isSameDisk(earlier, here)) return written(here);
  return occasion === "new run" ? fresh : earlier;
}

/** Whether the image lies above a disk of the last record, as the first of two snapshots in quick succession does. */
function isLaterOverlay(path: string, disks: readonly RecordedDisk[], held: StateRecord | undefined): boolean {
  return disks.some(({ target, backing }) => {
    const top = held?.disks.find((disk) => disk.target === target)?.source.place;
    return (
      top !== undefined && !isNewDisk(held, top) && backing.slice(0, Math.max(0, backing.indexOf(top))).includes(path)
    );
  });
}

/** Returns the images of an earlier chain that are no longer used, although an image below them is. */
function overlaysLeft(chain: readonly string[], used: ReadonlySet<string>): readonly string[] {
  return chain.filter((path, index) => !used.has(path) && chain.slice(index).some((below) => used.has(below)));
}

function isPath(place: string): boolean {
  return place.startsWith("/");
}
