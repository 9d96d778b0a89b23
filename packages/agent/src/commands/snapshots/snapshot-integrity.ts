/**
 * Checks snapshots against their images. libvirt lists a snapshot before its data is written, during its deletion, and
 * after its image was replaced. It ends a running guest before it notices any of that.
 */
import { writtenDisks } from "@berth/domain-xml";
import type { GuestSnapshot } from "@berth/drivers/libvirt/guest-images";
import { shellWord } from "@berth/model";
import type { Chains } from "@berth/records/jobs/storage/snapshot-ports";
import { backingChain, diskHost, imageFiles } from "@berth/storage";
import { inspect, refusal, type TaskGuest } from "../shared/task-context.ts";

type Subject = Pick<TaskGuest, "deps" | "guest" | "images" | "isActive">;

export interface SnapshotDefect {
  readonly state: "incomplete" | "partly-merged" | "changed";
  readonly why: string;
}

/** For a snapshot without notes: how long after its creation time the last writes may have reached its image. */
const flushMs = 10_000;
/** How far the time of an image's internal snapshot may be from the one that libvirt notes before it takes it. */
const creationMs = 60_000;

/** Resolves an image that libvirt names as a pool's volume. */
export function pathOf({ policy }: Subject["deps"], image: string): string {
  return image.startsWith("/") ? image : (policy.resolveVolume?.(image)?.place ?? image);
}

/** Returns each disk's images, topmost first. The definition of a stopped guest may leave some to their headers. */
export async function chainsOf({ deps, images }: Pick<Subject, "deps" | "images">): Promise<Chains> {
  const [isActive, chains] = [await images.isActive(), new Map<string, readonly string[]>()];
  const overlays = isActive ? [] : (await images.snapshots()).flatMap((each) => each.overlays.map(({ path }) => path));
  for (const { target, source, backing } of writtenDisks(await images.definition())) {
    const stated = [source.place, ...backing].map((each) => pathOf(deps, each));
    const lowest = stated.at(-1) ?? "";
    const below = overlays.includes(lowest) ? await backingChain(lowest, diskHost()) : [];
    if (below === undefined) throw refusal(`${lowest} cannot be read`);
    chains.set(target, [...stated, ...below]);
  }
  return chains;
}

/** Lists the guest's snapshots, with the path of each image that libvirt names as a pool's volume. */
export async function listSnapshots({ deps, images }: Pick<Subject, "deps" | "images">): Promise<GuestSnapshot[]> {
  return (await images.snapshots()).map((snapshot) => ({
    ...snapshot,
    overlays: snapshot.overlays.map((overlay) => ({ ...overlay, base: pathOf(deps, overlay.base) })),
  }));
}

export async function findSnapshot(
  subject: Pick<Subject, "deps" | "images">,
  name: string,
): Promise<GuestSnapshot | undefined> {
  return (await listSnapshots(subject)).find((each) => each.name === name);
}

/** Reads each image once, however many snapshots it has. */
export class SnapshotCheck {
  readonly #subject: Subject;
  readonly #contents = new Map<string, Promise<readonly imageFiles.ImageSnapshot[]>>();
  #chains: Promise<Chains> | undefined;

  constructor(subject: Subject) {
    this.#subject = subject;
  }

  /** @throws AgentError if an image cannot be read */
  async defectOf(snapshot: GuestSnapshot): Promise<SnapshotDefect | undefined> {
    return (await this.#externalDefect(snapshot)) ?? (await this.#internalDefect(snapshot));
  }

  /** Also finds an intact snapshot in an image that the guest has left, as by a detach or a move. */
  async revertDefectOf(snapshot: GuestSnapshot): Promise<SnapshotDefect | undefined> {
    const defect = await this.defectOf(snapshot);
    if (defect !== undefined) return defect;
    const { deps, guest } = this.#subject;
    this.#chains ??= chainsOf(this.#subject);
    const used = [...(await this.#chains).values()].flat();
    const internal = snapshot.internalDisks.flatMap(({ exclusive, place }) => (exclusive ? pathOf(deps, place) : []));
    const left = [...internal, ...snapshot.overlays.map(({ path }) => path)].find((path) => !used.includes(path));
    return left === undefined
      ? undefined
      : { state: "incomplete", why: `it needs ${left}, which ${guest} no longer uses; attach that again` };
  }

  async #externalDefect(snapshot: GuestSnapshot): Promise<SnapshotDefect | undefined> {
    const { overlays, notes, createdMs } = snapshot;
    if (notes?.isMerging)
      return { state: "partly-merged", why: "its deletion has begun to merge later writes into it; delete it again" };
    const modified = await modificationTimes(this.#subject, snapshot);
    for (const { base } of overlays) {
      // A merge by virsh or by release 0.3.0 leaves no other trace than the time of its last write.
      const limitMs = notes === undefined ? createdMs + flushMs : notes.modifiedMs?.[base];
      if (limitMs === undefined || (modified[base] ?? 0) <= limitMs) continue;
      const override = `if you know that its data is unchanged, run \`touch -d @${Math.floor(limitMs / 1_000)} ${shellWord(base)}\``;
      return { state: "changed", why: `${base} was written since, as by an interrupted merge; ${override}` };
    }
    for (const { path, base } of overlays) {
      const [found] = await inspect(this.#subject.deps, [path]);
      const chain = found?.status.is === "missing" ? [] : await backingChain(path, diskHost());
      if (chain === undefined) throw refusal(`${path} cannot be read`);
      if (chain[0] !== base) return { state: "incomplete", why: `${path} is missing or no longer rests on ${base}` };
    }
    return undefined;
  }

  async #internalDefect({ name, internalDisks, hasMemory }: GuestSnapshot): Promise<SnapshotDefect | undefined> {
    const disks = internalDisks.filter(({ exclusive }) => exclusive);
    let memoryBytes = 0;
    for (const [index, found] of (await inspect(this.#subject.deps, disks)).entries()) {
      const path = found.path ?? disks[index]?.place ?? "";
      if (found.status.is === "missing") return { state: "incomplete", why: `${path} is missing; restore it first` };
      const entry = (await this.snapshotsIn(path)).find((each) => each.name === name);
      if (entry === undefined)
        return { state: "incomplete", why: `${path} lacks it, as after an interrupted command or a restore` };
      memoryBytes += entry["vm-state-size"];
    }
    return hasMemory && memoryBytes === 0 ? { state: "incomplete", why: "no image has its memory" } : undefined;
  }

  /** Whether an image that the snapshot does not name is a copy of one that it does. A name alone does not prove that. */
  async isCopiedInto({ name, createdMs }: GuestSnapshot, path: string): Promise<boolean> {
    const entry = (await this.snapshotsIn(path)).find((each) => each.name === name);
    return entry !== undefined && Math.abs(entry["date-sec"] * 1_000 - createdMs) <= creationMs;
  }

  snapshotsIn(path: string): Promise<readonly imageFiles.ImageSnapshot[]> {
    const { images, isActive } = this.#subject;
    const contents =
      this.#contents.get(path) ??
      imageFiles.snapshotsIn(path).catch(async (error: unknown) => {
        // Under NFS `root_squash`, only QEMU's user can read the image.
        const listed = isActive ? await images.snapshotsIn(path) : undefined;
        if (listed === undefined) throw error;
        return listed;
      });
    this.#contents.set(path, contents);
    return contents;
  }
}

async function modificationTimes(
  { deps }: Pick<Subject, "deps">,
  { overlays }: Pick<GuestSnapshot, "overlays">,
): Promise<Record<string, number>> {
  const bases = overlays.map(({ base }) => base);
  const found = await inspect(deps, bases);
  return Object.fromEntries(found.flatMap(({ stamp }, index) => (stamp ? [[bases[index], stamp.modifiedMs]] : [])));
}

/** Notes when the images of an intact external snapshot were last written, so that a later write is noticed. */
export async function sealOf(subject: Pick<Subject, "deps" | "images">, overlays: GuestSnapshot["overlays"]) {
  // Deleting a backup's checkpoint removes a bitmap from a qcow2 image, which changes the file but not its data.
  const hasBitmaps = await subject.images.hasCheckpoints();
  const constant = overlays.filter(({ baseFormat }) => !hasBitmaps || baseFormat !== "qcow2");
  return { modifiedMs: await modificationTimes(subject, { overlays: constant }) };
}
