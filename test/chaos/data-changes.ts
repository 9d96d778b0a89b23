/**
 * Changes to guests' storage before an episode's faults begin: an external snapshot or a disk move, a host that lacks a
 * guest's CD-ROM image, or a stale copy at the disk's path. Afterward, every boot must have continued from the last
 * write.
 */

import { execFile } from "node:child_process";
import { mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { promisify } from "node:util";
import { type DiskRecord, diskRecordOf } from "../support/fleet/disk-record.ts";
import type { Fleet } from "../support/fleet/fleet.ts";
import type { FleetHost } from "../support/fleet/fleet-host.ts";
import type { GuestPromise } from "../support/fleet/fleet-policy.ts";
import { nowMs } from "../support/fleet/recorder.ts";
import { executingOn } from "../support/fleet/run-record.ts";
import type { EpisodeInit } from "./episode-plan.ts";
import { lostWrites } from "./lost-writes.ts";
import { SeededChoice } from "./seeded-choice.ts";

const run = promisify(execFile);
const imagesCompared = 4;

/** Path of a guest's CD-ROM image, of which each host has a local copy. */
const mediumOf = (guest: string) => `/var/lib/libvirt/images/${guest}.iso`;

/**
 * Prepares a guest for storage changes. Its disk is locked because QEMU cannot snapshot a shareable disk, and uses
 * `writethrough` because a power cut would otherwise lose an overlay's newest clusters.
 */
export function withData(guest: GuestPromise): GuestPromise {
  const source = `<source file='${mediumOf(guest.name)}'/>`;
  return {
    ...guest,
    disk: "locked",
    devices: `<disk type='file' device='cdrom'>${source}<target dev='hdc' bus='ide'/><readonly/></disk>`,
    edit: (xml) => (guest.edit?.(xml) ?? xml).replace("type='raw'", "type='raw' cache='writethrough'"),
  };
}

export function makeMedium(host: FleetHost, guest: string): void {
  const file = host.disk(mediumOf(guest));
  mkdirSync(dirname(file), { recursive: true });
  writeFileSync(file, Buffer.alloc(2_048));
}

export class DataChanges {
  /** Times from the end of each snapshot or disk move until the owner reported that a majority had the state record. */
  readonly windowsMs: number[] = [];
  readonly #fleet: Fleet;
  /** For each guest, the images that it has written to and any copies of them. */
  readonly #images = new Map<string, Set<string>>();
  readonly #reported = new Set<string>();
  #undo: (() => unknown)[] = [];

  constructor(fleet: Fleet) {
    this.#fleet = fleet;
  }

  /**
   * Changes the storage of a guest, preferably one on the host `target`. Resolves once a majority has the state record,
   * because the guarantee applies from then on.
   * @returns a description of the change
   */
  async begin({ seed, number, boundMs }: EpisodeInit, target: FleetHost | undefined): Promise<string> {
    const fleet = this.#fleet;
    // Use a separate random stream, so that an episode has the same faults with and without these changes.
    const choice = new SeededChoice(seed + 2, number);
    const record = await fleet.recorder.look(nowMs());
    const onTarget = fleet.guests.filter((guest) => executingOn(record, guest).includes(target?.name ?? ""));
    const guest = choice.of(onTarget.length > 0 ? onTarget : fleet.guests);
    const owner = await fleet.ownerOf(guest);
    const kind = choice.of(["snapshot", "disk move"] as const);
    const path = await this.#change(kind, guest, owner, `${guest}-${number}`, boundMs);
    const others = fleet.hosts.filter((host) => host !== owner);
    const unfit = others.length === 0 ? undefined : choice.of(others);
    const obstacle = choice.of(["stale copy", "no medium", "none"] as const);
    if (unfit === undefined || obstacle === "none") return `${kind} of ${guest}`;
    if (obstacle === "stale copy") await this.#mountStaleCopy(guest, path, unfit);
    else {
      rmSync(unfit.disk(mediumOf(guest)));
      this.#undo.push(() => makeMedium(unfit, guest));
    }
    return `${kind} of ${guest}, ${obstacle} on ${unfit.name}`;
  }

  async end(): Promise<void> {
    for (const undo of this.#undo.splice(0)) await undo();
  }

  /** Checks the guests' disks and returns each new fault as `guest: fault`. The fleet must be steady. */
  async faults(): Promise<readonly string[]> {
    const found: string[] = [];
    for (const [guest, images] of this.#images) {
      const path = await diskOf(await this.#fleet.ownerOf(guest), guest);
      const earlier: DiskRecord[] = [];
      for (const image of [...images].slice(-imagesCompared)) if (image !== path) earlier.push(await this.#read(image));
      const current = await this.#read(path);
      const faults = [...current.faults, ...earlier.flatMap((each) => lostWrites(each, current))];
      found.push(...faults.map((fault) => `${guest}: ${fault}`));
    }
    const fresh = [...new Set(found)].filter((fault) => !this.#reported.has(fault));
    for (const fault of fresh) this.#reported.add(fault);
    return fresh;
  }

  async #change(kind: "snapshot" | "disk move", guest: string, owner: FleetHost, name: string, withinMs: number) {
    const path = join(this.#fleet.storage, `${name}.${kind === "snapshot" ? "qcow2" : "img"}`);
    this.#remember(guest, await diskOf(owner, guest), path);
    const command =
      kind === "snapshot"
        ? ["snapshot-create-as", guest, name, "--disk-only", "--atomic", "--no-metadata", `--diskspec=hda,file=${path}`]
        : ["blockcopy", guest, "hda", path, "--format=raw", "--wait", "--transient-job"];
    await owner.libvirtd.virsh(...command);
    if (kind === "disk move") await pivot(owner, guest);
    const changedMs = nowMs();
    const what = `a majority has the record of the ${kind} of ${guest}`;
    await this.#fleet.until(what, () => isRecorded(owner, guest, path), { withinMs, sinceMs: changedMs });
    this.windowsMs.push(nowMs() - changedMs);
    return path;
  }

  /** Makes one host see a stale copy, as if its shared storage were not mounted. A power cut removes the mount. */
  async #mountStaleCopy(guest: string, path: string, host: FleetHost): Promise<void> {
    const copy = `${path}.stale`;
    await run("cp", ["--sparse=always", path, copy]);
    this.#remember(guest, copy);
    const { libvirtd } = host;
    await libvirtd.run("mount", "--bind", copy, path);
    this.#undo.push(() => host.isUp && host.libvirtd === libvirtd && libvirtd.run("umount", "--lazy", path));
  }

  #remember(guest: string, ...paths: string[]): void {
    this.#images.set(guest, new Set([...(this.#images.get(guest) ?? []), ...paths]));
  }

  async #read(path: string): Promise<DiskRecord> {
    const flat = join(this.#fleet.folder, "flat.img");
    // Read the head separately first. `convert` reads an overlay's cluster table before the head, and would miss a
    // cluster allocated in between.
    await run("qemu-img", ["dd", "-U", "bs=512", "count=1", `if=${path}`, `of=${flat}`]);
    const before = readFileSync(flat).readUInt32LE(0);
    await run("qemu-img", ["convert", "-U", "-m", "1", "-O", "raw", path, flat]);
    const image = readFileSync(flat);
    // The guest keeps writing during the copy, so writes beyond the head are not faults.
    return diskRecordOf(image, { before, after: Number.POSITIVE_INFINITY });
  }
}

/** Pauses the guest, because QEMU 7.2 aborts if a write arrives during the pivot (`bdrv_co_write_req_prepare`). */
async function pivot({ libvirtd }: FleetHost, guest: string): Promise<void> {
  // The agent may resume the guest first. virsh continues after an error, and the caller waits until the new path is
  // recorded.
  await libvirtd.virsh(`suspend ${guest}; blockjob ${guest} hda --pivot; resume ${guest}; domstate ${guest}`);
}

async function diskOf(host: FleetHost, guest: string): Promise<string> {
  const path = /hda\s+(\S+)/.exec(await host.libvirtd.virsh("domblklist", guest))?.[1];
  if (path === undefined) throw new Error(`${guest} has no disk on ${host.name}`);
  return path;
}

/** Whether the owner's stored record names the image, and the voters have confirmed the version of that record. */
async function isRecorded(owner: FleetHost, guest: string, path: string): Promise<boolean> {
  const { record } = (await owner.snapshot()).claims.guests.find((each) => each.guest === guest) ?? {};
  if (record === undefined || record.isPending) return false;
  const stored = readFileSync(join(owner.stateDir, "definitions", `${guest}.definition`), "utf8");
  return stored.includes(path) && stored.includes(`"serial":${record.version.serial},`);
}
