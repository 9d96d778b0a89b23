/** Puts a guest's disks on overlays, and commits overlays. Each step of an external snapshot is a call of its own. */

import { setTimeout as delay } from "node:timers/promises";
import {
  backingChain,
  childNamed,
  childrenNamed,
  descend,
  describeSource,
  disksByTarget,
  imageFormat,
  mapDisks,
  newElement,
  sameSource,
  withChild,
  withImageOf,
  withoutChildren,
  writeXml,
  type XmlElement,
} from "@berth/domain-xml";
import { readOrUndefined } from "@berth/runtime/state/read-text";
import { snapshotFiles } from "@berth/storage";
import type { Connection, Domain } from "node-libvirt";
import { childAttribute, rootOf } from "./migration/running-disks.ts";
import { type SnapshotNotes, withNotes } from "./snapshot-notes.ts";
import { withWholeChain } from "./whole-chain.ts";

interface Overlay {
  readonly target: string;
  readonly path: string;
  readonly base: string;
  readonly baseFormat: string;
}

const noDeadline = { deadlineMs: Number.POSITIVE_INFINITY };
const pollMs = 100;

export class GuestOverlays {
  readonly #libvirt: Connection;
  readonly #domain: Domain;

  constructor(libvirt: Connection, domain: Domain) {
    this.#libvirt = libvirt;
    this.#domain = domain;
  }

  /** Changes the persistent definition. A disk that gets another image at the next start keeps that image. */
  async defineOn(images: "overlays" | "bases", overlays: readonly Overlay[]): Promise<void> {
    const present = disksByTarget(await this.#definition());
    const before = await this.#definition({ inactive: true, secure: true });
    const raise = (disk: XmlElement, target: string) => {
      const [overlay, now] = [overlays.find((each) => each.target === target), present.get(target)];
      const isBelow = overlay && now && sameSource(disk, now) && describeSource(disk) !== overlay.path;
      return isBelow ? onOverlay(disk, overlay) : disk;
    };
    const after = images === "overlays" ? mapDisks(before, raise) : onBases(before, overlays);
    const [whole, isActive] = [new Map<string, XmlElement>(), await this.#libvirt.domains.isActive(this.#domain)];
    for (const [target, disk] of disksByTarget(after))
      whole.set(target, await withWholeChain(disk, isActive ? present.get(target) : undefined));
    const xml = writeXml(mapDisks(after, (disk, target) => whole.get(target) ?? disk));
    if (xml !== writeXml(before)) await this.#libvirt.domains.define(xml);
  }

  /** Takes a merged overlay out of the persistent definition, at any depth. */
  async defineWithout(overlay: Overlay): Promise<void> {
    const before = await this.#definition({ inactive: true, secure: true });
    if ([...disksByTarget(before).values()].map(describeSource).includes(overlay.path))
      return this.defineOn("bases", [overlay]);
    await this.#libvirt.domains.define(writeXml(mapDisks(before, (disk) => withoutBacking(disk, overlay.path))));
  }

  /** Puts an overlay that QEMU has dropped back above its base, in the persistent definition. */
  async defineWith(overlay: Overlay): Promise<void> {
    const present = disksByTarget(await this.#definition()).get(overlay.target);
    const before = await this.#definition({ inactive: true, secure: true });
    const change = (disk: XmlElement) =>
      present && sameSource(disk, present) ? withImageOf(disk, withBacking(present, overlay)) : disk;
    await this.#libvirt.domains.define(writeXml(mapDisks(before, change)));
  }

  /**
   * Whether the running guest's AppArmor profile forbids a commit. libvirt 9 denies writes to backing images whenever it
   * generates the profile, and that overrides the permission which it adds for a commit.
   */
  async isCommitDenied({ base }: Overlay): Promise<boolean> {
    const labels = childrenNamed(await this.#definition(), "seclabel");
    if (!labels.some((label) => label.attributes.get("model") === "apparmor" && childNamed(label, "label")))
      return false;
    const rules = readOrUndefined(`/etc/apparmor.d/libvirt/libvirt-${this.#domain.uuid}.files`);
    return rules?.includes(`deny "${await snapshotFiles.realPath(base)}" w`) === true;
  }

  /** Leaves no metadata, so that no snapshot is listed before it exists. */
  async switchTo(overlays: readonly Overlay[], files: "existing" | "new"): Promise<void> {
    const xml = writeXml(newElement("domainsnapshot", {}, [snapshotDisks(await this.#definition(), overlays)]));
    const flags = { diskOnly: true, atomic: true, noMetadata: true, reuseExternal: files === "existing" };
    await this.#libvirt.snapshots.create(this.#domain, xml, flags, noDeadline);
    // libvirt has stated only the top of each chain.
    if (files === "new") await this.defineOn("overlays", overlays);
  }

  /** Defines the current snapshot of a guest that uses the overlays, as libvirt would have. */
  async describe(
    { name, parent, notes }: { name: string; parent: string | undefined; notes: SnapshotNotes },
    overlays: readonly Overlay[],
  ): Promise<void> {
    const isActive = await this.#libvirt.domains.isActive(this.#domain);
    const present = onBases(await this.#definition({ secure: true, migratable: isActive }), overlays);
    const next = onBases(await this.#definition({ secure: true, inactive: true }), overlays);
    const text = (element: string, content: string) => newElement(element, {}, [content]);
    const snapshot = newElement("domainsnapshot", {}, [
      text("name", name),
      text("description", withNotes("", notes)),
      text("state", isActive ? "disk-snapshot" : "shutoff"),
      parent === undefined ? undefined : newElement("parent", {}, [text("name", parent)]),
      text("creationTime", String(Math.floor(Date.now() / 1_000))),
      newElement("memory", { snapshot: "no" }),
      snapshotDisks(present, overlays),
      present,
      isActive ? { ...next, name: "inactiveDomain" } : undefined,
    ]);
    await this.#libvirt.snapshots.create(this.#domain, writeXml(snapshot), { redefine: true, current: true });
  }

  async isCommitting({ target }: Overlay): Promise<boolean> {
    if (!(await this.#libvirt.domains.isActive(this.#domain))) return false;
    const { found, type } = await this.#libvirt.domains.blockJob(this.#domain, target);
    return found && type.endsWith("commit");
  }

  /** libvirt deletes a top overlay afterward, as QEMU's user. A lower one must stay until its merge is checked. */
  beginCommit({ target, path }: Overlay, isTop: boolean): Promise<void> {
    const flags = { shallow: true, delete: isTop, active: isTop };
    return this.#libvirt.domains.blockCommit(this.#domain, target, null, isTop ? null : path, 0, flags, noDeadline);
  }

  async awaitCommit(
    { target }: Pick<Overlay, "target">,
    onProgress: (fraction: number) => void,
    signal: AbortSignal,
  ): Promise<"ready" | "ended"> {
    for (; ; await delay(pollMs)) {
      signal.throwIfAborted();
      const { found, position, end } = await this.#libvirt.domains.blockJob(this.#domain, target);
      if (!found) return "ended";
      onProgress(position / end || 0);
      const disk = disksByTarget(await this.#definition()).get(target);
      if (disk !== undefined && childAttribute(disk, "mirror", "ready") === "yes") return "ready";
    }
  }

  pivot({ target }: Overlay): Promise<void> {
    return this.#libvirt.domains.abortBlockJob(this.#domain, target, { pivot: true }, noDeadline);
  }

  async #definition(flags: { inactive?: boolean; secure?: boolean; migratable?: boolean } = {}): Promise<XmlElement> {
    return rootOf(await this.#libvirt.domains.xml(this.#domain, flags));
  }
}

function snapshotDisks(definition: XmlElement, overlays: readonly Overlay[]): XmlElement {
  const disks = childrenNamed(descend(definition, "devices") ?? definition, "disk").map((disk) => {
    const name = childAttribute(disk, "target", "dev");
    const file = overlays.find(({ target }) => target === name)?.path;
    if (file === undefined) return newElement("disk", { name, snapshot: "no" });
    const image = [newElement("driver", { type: "qcow2" }), newElement("source", { file })];
    return newElement("disk", { name, snapshot: "external", type: "file" }, image);
  });
  return newElement("disks", {}, disks);
}

function onOverlay(disk: XmlElement, { path }: Overlay): XmlElement {
  const below = newElement("backingStore", { type: disk.attributes.get("type") }, [
    newElement("format", { type: imageFormat(disk) }),
    childNamed(disk, "source"),
    childNamed(disk, "backingStore"),
  ]);
  const labels = childrenNamed(childNamed(disk, "source") ?? disk, "seclabel");
  const image = [newElement("driver", { type: "qcow2" }), newElement("source", { file: path }, labels), below];
  return withImageOf(disk, newElement("disk", { type: "file" }, image));
}

function withoutBacking(image: XmlElement, path: string): XmlElement {
  const [below, next] = backingChain(image);
  if (below === undefined) return image;
  if (describeSource(below) !== path) return withChild(image, withoutBacking(below, path));
  return next === undefined ? withoutChildren(image, "backingStore") : withChild(image, next);
}

function withBacking(image: XmlElement, overlay: Overlay): XmlElement {
  const [below] = backingChain(image);
  if (below !== undefined && describeSource(below) === overlay.path) return image;
  if (below !== undefined && backingChain(image).map(describeSource).slice(1).includes(overlay.base))
    return withChild(image, withBacking(below, overlay));
  const parts = [newElement("format", { type: "qcow2" }), newElement("source", { file: overlay.path }), below];
  return withChild(image, newElement("backingStore", { type: "file" }, parts));
}

function onBases(definition: XmlElement, overlays: readonly Overlay[]): XmlElement {
  return mapDisks(definition, (disk) => {
    const chain = [disk, ...backingChain(disk)];
    const overlay = overlays.find(({ path }) => chain.map(describeSource).includes(path));
    if (overlay === undefined) return disk;
    const below =
      chain[chain.map(describeSource).indexOf(overlay.path) + 1] ??
      newElement("disk", { type: "file" }, [newElement("source", { file: overlay.base })]);
    const driver = newElement("driver", { type: overlay.baseFormat });
    return withImageOf(disk, { ...below, children: [driver, ...below.children] });
  });
}
