/**
 * What happens to guests' data before an episode's faults strike: an external snapshot or a disk move, a host that lacks a guest's
 * medium, a stale copy at the disk's path. Afterwards every boot must have continued from the last write.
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
/** How many of a guest's latest images are compared with the one that it writes to. */
const imagesCompared = 4;

/** Each host has its own. */
const mediumOf = (guest: string) => `/var/lib/libvirt/images/${guest}.iso`;

/** QEMU cannot snapshot a shareable disk, and without `writethrough` a power cut loses an overlay's newest clusters. */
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
  /** From the end of each snapshot or disk move until its owner reported that a majority had the record. */
  readonly windowsMs: number[] = [];
  readonly #fleet: Fleet;
  /** By guest: images that it has written to, and copies of them. */
  readonly #images = new Map<string, Set<string>>();
  readonly #reported = new Set<string>();
  #undo: (() => unknown)[] = [];

  constructor(fleet: Fleet) {
    this.#fleet = fleet;
  }

  /**
   * Changes a guest of `struck` if it has one. Returns once a majority has the record: the guarantee holds from then on.
   * @returns what was done
   */
  async begin({ seed, number, boundMs }: EpisodeInit, struck: FleetHost | undefined): Promise<string> {
    const fleet = this.#fleet;
    // Choices of their own: an episode has the same faults with these changes and without.
    const choice = new SeededChoice(seed + 2, number);
    const record = await fleet.recorder.look(nowMs());
    const there = fleet.guests.filter((guest) => executingOn(record, guest).includes(struck?.name ?? ""));
    const guest = choice.of(there.length > 0 ? there : fleet.guests);
    const owner = await fleet.ownerOf(guest);
    const kind = choice.of(["snapshot", "disk move"] as const);
    const path = await this.#change(kind, guest, owner, `${guest}-${number}`, boundMs);
    const others = fleet.hosts.filter((host) => host !== owner);
    const unfit = others.length === 0 ? undefined : choice.of(others);
    const obstacle = choice.of(["stale copy", "no medium", "none"] as const);
    if (unfit === undefined || obstacle === "none") return `${kind} of ${guest}`;
    if (obstacle === "stale copy") await this.#hide(guest, path, unfit);
    else {
      rmSync(unfit.disk(mediumOf(guest)));
      this.#undo.push(() => makeMedium(unfit, guest));
    }
    return `${kind} of ${guest}, ${obstacle} on ${unfit.name}`;
  }

  /** Every host has what it needs again. */
  async end(): Promise<void> {
    for (const undo of this.#undo.splice(0)) await undo();
  }

  /** On a calm fleet: what is wrong with the disks that the guests write to, as `guest: what`. Each fault is reported once. */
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

  /** As under a share that is not mounted: only this host sees the copy, and a power cut ends that. */
  async #hide(guest: string, path: string, host: FleetHost): Promise<void> {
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
    // The head first, by itself: `convert` reads an overlay's cluster table before the head, and would miss a cluster allocated in between.
    await run("qemu-img", ["dd", "-U", "bs=512", "count=1", `if=${path}`, `of=${flat}`]);
    const before = readFileSync(flat).readUInt32LE(0);
    await run("qemu-img", ["convert", "-U", "-m", "1", "-O", "raw", path, flat]);
    const image = readFileSync(flat);
    // The guest writes on while its disk is copied, so writes beyond the head are no fault.
    return diskRecordOf(image, { before, after: Number.POSITIVE_INFINITY });
  }
}

/** QEMU 7.2 aborts if a write arrives during the pivot (`bdrv_co_write_req_prepare`), so the guest is paused for that moment. */
async function pivot({ libvirtd }: FleetHost, guest: string): Promise<void> {
  // The agent may resume it first. virsh goes on after an error, and the caller waits for the record of the new path.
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
