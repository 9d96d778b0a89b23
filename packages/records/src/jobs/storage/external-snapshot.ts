/**
 * Creates an external snapshot. An empty overlay reads the same as its base, even while the guest writes to that base.
 * So the overlays enter the definition and the state record first, and the running guest switches to them last. After
 * a power cut at any point, a host of any release starts the guest with all of its writes.
 */
import { Refusal } from "../../refusal.ts";
import type { Task } from "../../task.ts";
import { requireStorage, versionAt } from "./job-files.ts";
import { type JobOverlay, type OverlayPorts, type Recovered, requireGuest } from "./snapshot-ports.ts";

export interface ExternalPorts extends OverlayPorts {
  /** Makes the next start use the overlays or their bases. */
  defineOn(images: "overlays" | "bases", overlays: readonly JobOverlay[]): Task;
  /** Switches all disks of the running guest at one moment, with its file systems frozen. */
  switchTo(overlays: readonly JobOverlay[], files: "existing" | "new"): Task;
  thaw(): Task;
  /** Asks QEMU itself whether the image is the top of a disk. */
  isWrittenByGuest(path: string): Task<boolean>;
  /** Defines the snapshot as the current one, sealed, unless libvirt lists it. */
  describe(overlays: readonly JobOverlay[]): Task;
}

export function* createExternal(ports: ExternalPorts, overlays: readonly JobOverlay[]): Task {
  const created: string[] = [];
  for (const overlay of overlays) if (yield* ports.createOverlay(overlay)) created.push(overlay.path);
  const isRunning = (yield* requireGuest(ports)) === "running";
  ports.checkCancelled();
  if (created.length === overlays.length) {
    yield* ports.defineOn("overlays", overlays);
    yield* ports.record();
    if (isRunning) yield* ports.switchTo(overlays, "existing");
  } else {
    yield* ports.remove(created);
    ports.warn("only libvirt may create the overlays, so a power cut before this command ends can lose writes");
    yield* ports.switchTo(overlays, "new");
  }
  yield* ports.describe(overlays);
  yield* ports.record();
}

export function* recoverExternal(ports: ExternalPorts, overlays: readonly JobOverlay[]): Task<Recovered> {
  const isRunning = (yield* requireGuest(ports)) === "running";
  yield* ports.thaw();
  yield* requireStorage(ports, overlays);
  const chains = [...(yield* ports.chains()).values()].flat();
  const used = overlays.filter(({ path }) => chains.includes(path));
  const unused = overlays.filter((overlay) => !used.includes(overlay));
  for (const { path } of isRunning ? unused : [])
    if (yield* ports.isWrittenByGuest(path)) {
      yield* ports.defineOn("overlays", unused);
      yield* ports.record();
      const restart = `\`berth stop ${ports.guestWord}\` and \`berth start ${ports.guestWord}\``;
      throw new Refusal(`libvirtd has missed that the guest now writes to ${path}; run ${restart}`);
    }
  yield* ports.defineOn("bases", unused);
  if (used.length > 0) yield* ports.describe(used);
  yield* ports.record();
  const written: string[] = [];
  for (const overlay of unused) {
    yield* ports.removeDraft(overlay);
    if (yield* hasWrites(ports, overlay)) written.push(overlay.path);
    else yield* ports.remove([overlay.path]);
  }
  if (written.length > 0)
    return { kept: `the guest does not use ${written.join(", ")}; check for its writes there with \`qemu-img map\`` };
  return used.length > 0 ? "done" : "undone";
}

/** An overlay can have writes although no definition names it, if its disk was attached only until the next start. */
function* hasWrites(ports: ExternalPorts, { path, base }: JobOverlay): Task<boolean> {
  const [overlay, below] = [yield* versionAt(ports, path), yield* versionAt(ports, base)];
  return overlay !== undefined && overlay.modifiedMs > (below?.modifiedMs ?? 0);
}
