/** The commands that create, delete, stop and start guests. */
import { existsSync, readFileSync } from "node:fs";
import { nasPath } from "../../support/fleet/fleet-host.ts";
import { templateWrite } from "../oracle/disks.ts";
import type { Guest, Model } from "../oracle/model.ts";
import { runOf } from "../oracle/processes.ts";
import { templateImage } from "../site/share.ts";
import { hasPlaceForDisks, isFree, isHeld, isPromised, runs, type Situation, type StepKind } from "./step.ts";

const [image, keyFile] = [templateImage, `${nasPath}/key.pub`];
const isUnmanaged = (model: Model, name: string) => model.guests.get(name)?.isUnpromised === true;

function newGuest(options: string, weight: number, diskMib = 4): StepKind {
  return {
    line: `new {guest} --host {hostClass} --disk ${diskMib}M${options}`,
    topic: `new${options}`,
    createsGuests: true,
    weight,
    hasDryRun: true,
    isOffered: (model) => model.hasShare || options.includes("--pool"),
    isSensible: ({ model, guest, pool }) => isFree(model, guest) && (!pool || model.pools.has(pool)),
    ...(diskMib < 4 && { mayRefuse: /./ }),
    more: () => `--image ${image} --ssh-key ${keyFile} --memory 64M --cpus 1 --bridge br0 --push`,
    job({ guest: name, hostClass, pool }) {
      const login = { user: "berth", keys: existsSync(keyFile) ? [readFileSync(keyFile, "utf8")] : [] };
      return { kind: "new", definition: { name, hostClass, pool, image, cpus: 1, memoryMib: 64, diskMib, ...login } };
    },
    effect({ model, guest, hostClass, pool }) {
      const disks = new Map([["vda", { writes: new Set([templateWrite]), files: [] }]]);
      model.add(guest, { hostClass, disks, buildsDisk: pool === undefined }).isBuilt = true;
    },
  };
}

function cloneGuest(options: string, weight: number): StepKind {
  const isDown = options.includes("--down");
  return {
    line: `clone {guest} {clone} --host any${options}`,
    handlesData: true,
    weight,
    hasDryRun: true,
    applies: (at) => isPromised(at) && (at.pool !== undefined || hasPlaceForDisks(at)),
    isSensible: ({ model, clone, pool }) => isFree(model, clone) && (!pool || model.pools.has(pool)),
    job: ({ guest, clone, pool }) => ({ kind: "clone", guest, name: clone, host_class: "any", down: isDown, pool }),
    effect({ model, guest, clone }) {
      const { terms, firmware } = model.guest(guest);
      const disks = new Map([...terms.disks].map(([target, { writes }]) => [target, { writes, files: [] }]));
      model.add(clone, { ...terms, hostClass: "any", isDown, disks, buildsDisk: false }).firmware = firmware && {
        ...firmware,
        tpm: new Set(),
      };
    },
  };
}

export function deleteDisks(model: Model, guest: Guest): void {
  model.kept.delete(guest);
  for (const disk of guest.terms.disks.values()) {
    // The overlays on a borrowed image are Berth's.
    for (const file of disk.isBorrowed ? disk.files.slice(0, -1) : disk.files) model.deletable.add(file);
    if (disk.isBorrowed && disk.files.length === 1) model.spareDisks.push(disk);
  }
}

function deleteGuest(disks: boolean, weight: number): StepKind {
  return {
    line: `delete {guest}${disks ? " --disks" : ""} --yes`,
    topic: "basic",
    handlesData: true,
    weight,
    hasDryRun: true,
    isSensible(at) {
      const hasKeptDisks = at.model.deleted.get(at.guest)?.host !== undefined;
      return !isHeld(at) && (isPromised(at) || at.model.halfDeleted.has(at.guest) || (disks && hasKeptDisks));
    },
    job: ({ guest }) => ({ kind: "delete", guest, disks }),
    effect({ model, guest: name }) {
      const guest = model.guests.get(name) ?? model.deleted.get(name);
      model.guests.delete(name);
      model.deleted.delete(name);
      model.halfDeleted.delete(name);
      if (model.fault && model.fault.kind !== "removed" && model.hypervisors.includes(model.fault.host))
        model.halfDeleted.add(name);
      if (guest === undefined) return;
      // A rollback brings a stopped guest back stopped, if it has ever run.
      Object.assign(guest, { isRunning: false, isStopped: guest.isStopped && guest.host !== undefined });
      guest.isForgotten ||= model.fault !== undefined;
      if (disks) return deleteDisks(model, guest);
      model.deleted.set(name, guest);
      model.kept.add(guest);
    },
  };
}

export const deleteWithDisks = deleteGuest(true, 3);

function reboot(force: boolean): StepKind {
  return {
    line: `reboot {guest}${force ? " --force" : ""} --no-wait`,
    weight: 0.5,
    hasDryRun: true,
    applies: isPromised,
    isSensible: (at) => runs(at) && !isHeld(at),
    operation: ({ guest }) => ({ kind: "reboot", guest, force }),
    effect({ model, guest, site, expect }) {
      model.guest(guest).mayRestart = true;
      expect(`${guest} boots`, async () => {
        const copy = site.runningCopy(guest);
        return copy !== undefined && (await runOf(copy)) === "new";
      });
    },
  };
}

const isStopped = (at: Situation) => isPromised(at) && at.model.guest(at.guest).isStopped === true;

export const guestSteps: readonly StepKind[] = [
  newGuest("", 5),
  newGuest(" --pool {pool}", 7),
  newGuest("", 0.7, 2),
  cloneGuest("", 2),
  cloneGuest(" --down", 4),
  cloneGuest(" --pool {pool}", 2),
  deleteGuest(false, 2),
  deleteWithDisks,
  {
    line: "import {guest} --host any --push",
    weight: 50,
    hasDryRun: true,
    isRecovery: true,
    applies: ({ model, guest }) => isUnmanaged(model, guest),
    effect({ model, guest }) {
      model.guest(guest).isUnpromised = false;
      model.change(guest, { hostClass: "any" });
    },
  },
  {
    line: "stop {guest} --no-wait",
    topic: "basic",
    weight: 5,
    hasDryRun: true,
    applies: isPromised,
    isSensible: (at) => runs(at) && !isHeld(at),
    operation: ({ guest }) => ({ kind: "stop", guest }),
    effect: ({ model, guest }) => Object.assign(model.guest(guest), { isStopped: true }),
  },
  {
    line: "start {guest} --no-wait",
    weight: 6,
    hasDryRun: true,
    isRecovery: true,
    applies: isPromised,
    isSensible: (at) => isStopped(at) && !isHeld(at),
    operation: ({ guest }) => ({ kind: "start", guest }),
    effect: ({ model, guest }) => Object.assign(model.guest(guest), { isStopped: false }),
  },
  reboot(false),
  reboot(true),
  {
    line: "retry {guest}",
    weight: 0.5,
    applies: isPromised,
    isSensible: (at) => runs(at) && !isHeld(at),
    operation: ({ guest }) => ({ kind: "retry", guest }),
  },
  {
    line: "accept-data {guest} --yes",
    weight: 0.5,
    // Every host has the last writes, so the guest must still get them.
    applies: (at) => isPromised(at) && (at.model.hasShare || at.model.canMirror),
    mayRefuse: /./,
  },
];
