/** Compares the processes and the files with the model. After a fault, the model takes on what was found. */
/// <reference lib="esnext.collection" />
import { type Image, type Images, templateWrite, volumeName } from "./disks.ts";
import { type Firmware, firmwareNames, readFirmware } from "./firmware.ts";
import { filesOf, type Guest, guestNames, hostNames, type Model, type Terms } from "./model.ts";
import { type Process, runOf, write, writeFirmware } from "./processes.ts";

export type Report = (rule: string, text: string) => void;

const targetsOf = ({ disks }: Process | Terms) => [...disks.keys()].sort().join(" ");

const isTemplate = (file: string) => file.endsWith("/template.qcow2");

export class Oracle {
  readonly #model: Model;
  readonly #images: Images;
  readonly #report: Report;
  #files = new Map<string, Image>();
  /** The files that guests had at the last check. */
  #inUse: readonly string[] = [];
  /** The lower numbers mark the foreign images. */
  #nextWrite = 16;

  constructor(model: Model, images: Images, report: Report) {
    this.#model = model;
    this.#images = images;
    this.#report = report;
  }

  /** Notes what the storage has before the first step. */
  async begin(): Promise<void> {
    this.#files = await this.#images.list();
  }

  /** Describes what has yet to happen. */
  awaited(processes: readonly Process[]): string[] {
    const model = this.#model;
    return guestNames.flatMap((name) => {
      const guest = model.guests.get(name);
      const copies = processes.filter((process) => process.guest === name);
      const reachable = copies.filter(({ host }) => host !== model.fault?.host);
      if (guest !== undefined) guest.mayRestart ||= model.mayEnd(guest);
      if (model.busy.has(name)) return [];
      if (reachable.length > 1) return `${name} has processes on two hosts`;
      const place = guest === undefined ? "off" : model.expectedPlace(guest);
      if (guest === undefined || place === "off") return reachable.map(({ host }) => `${name} still runs on ${host}`);
      const process = copies.find(({ executes }) => executes);
      const mayStay = process?.host === guest.host && !model.mayEnd(guest);
      if (place !== "either" && !(process && (mayStay || place.includes(process.host))))
        return `${name} does not run on ${place.join(" or ")}`;
      // A disk may wait for a silent host, and a held guest gets no changes.
      if (process === undefined || !model.isCalm || model.held.has(name)) return [];
      const [found, expected] = [process, guest.terms].map(targetsOf);
      return found === expected ? [] : `${name} has the disks ${found} instead of ${expected}`;
    });
  }

  /** Describes what a degraded fleet may still do, although it need not. */
  outstanding(processes: readonly Process[]): string[] {
    const model = this.#model;
    return [...model.guests.values()].flatMap((guest) => {
      if (!model.shouldRun(guest) || model.busy.has(guest.name) || model.held.has(guest.name)) return [];
      const process = processes.find((each) => each.guest === guest.name && each.executes);
      const isOutstanding = process
        ? targetsOf(process) !== targetsOf(guest.terms)
        : model.candidates(guest).length > 0;
      return isOutstanding ? `${guest.name} may come to run with ${targetsOf(guest.terms)}` : [];
    });
  }

  /** Checks each guest's run and data, and then makes it write to each disk. */
  async checkGuests(processes: readonly Process[]): Promise<void> {
    for (const guest of this.#model.guests.values()) {
      if (this.#model.busy.has(guest.name)) continue;
      const process = processes.find((each) => each.guest === guest.name && each.executes);
      if (process === undefined) guest.isRunning &&= processes.some((each) => each.guest === guest.name);
      else if (await this.#checkRun(guest, process)) {
        await this.#checkData(guest, process);
        await this.#checkFirmware(guest, process);
      }
      if (!guest.isRunning && !this.#model.isOutOfReach(guest)) guest.isPinned = false;
    }
  }

  async #checkRun(guest: Guest, process: Process): Promise<boolean> {
    const model = this.#model;
    const run = await runOf(process);
    if (run === "booting") return false;
    if (guest.isRunning && !guest.mayRestart) {
      if (run === "new") this.#report("restart", `${guest.name} was restarted`);
      else if (process.host !== guest.host && !guest.mayMove)
        this.#report("move", `${guest.name} has moved from ${guest.host} to ${process.host}`);
    }
    if (!guest.isRunning && process.cpus !== guest.terms.cpus)
      this.#report("hardware", `${guest.name} has started with ${process.cpus} CPUs instead of ${guest.terms.cpus}`);
    guest.isUnproven = false;
    guest.followsLostRecord = false;
    model.recordHolders.set(guest.name, new Set(hostNames));
    guest.hasLostHome = false;
    guest.host = process.host;
    guest.isRunning = true;
    delete guest.takenOverBy;
    guest.mayMove = model.drained.has(process.host);
    guest.mayRestart = model.mayEnd(guest) || (guest.mayMove && guest.mayRestart === true);
    if (!model.isOutOfReach(guest) && !model.isPreviousRelease)
      guest.isPinned = guest.terms.hostClass === process.host && !guest.isUnpromised;
    return true;
  }

  async #checkData(guest: Guest, process: Process): Promise<void> {
    const { hasShare, fault, unacknowledged } = this.#model;
    // DRBD suspends reads and writes on a host that is cut off, even before the lease expires and the guest pauses.
    if (!hasShare && fault?.kind === "cut off" && fault.host === process.host) return;
    const targets = [...process.disks.keys()].filter((target) => guest.terms.disks.has(target));
    const numbers = new Map(targets.map((target) => [target, this.#nextWrite++]));
    if (this.#nextWrite >= templateWrite) throw new Error("the sequence is too long for its disks");
    await write(process, numbers);
    for (const [target, disk] of guest.terms.disks) {
      const [number, files] = [numbers.get(target), process.disks.get(target)?.files];
      if (number === undefined || files?.[0] === undefined) continue;
      const found = (await this.#writesIn(files, process.host)).difference(unacknowledged);
      const [lost, extra] = [disk.writes.difference(found), found.difference(new Set([...disk.writes, number]))];
      const subject = `${target} of ${guest.name} (${files[0]})`;
      if (lost.size > 0) this.#report("lost data", `${subject} lacks the writes ${[...lost]}`);
      if (extra.size > 0) this.#report("foreign data", `${subject} should not have the writes ${[...extra]}`);
      if (!found.has(number)) unacknowledged.add(number);
      if (!found.has(number) && this.#model.share !== "full" && !guest.mayRestart && !guest.mayMove)
        this.#report("failed write", `${subject} cannot be written`);
      disk.writes = found;
      disk.files = files.filter((file) => !isTemplate(file));
      disk.isBorrowed = false;
    }
  }

  /** Only the definition of a layered disk names the template, so `qemu-img` does not find it below the top image. */
  async #writesIn([top = "", ...below]: readonly string[], host: string): Promise<Set<number>> {
    const [writes, template] = [await this.#images.writesIn(top, host), below.find(isTemplate)];
    return template && !writes.has(templateWrite) ? writes.union(await this.#images.writesIn(template, host)) : writes;
  }

  async #checkFirmware(guest: Guest, process: Process): Promise<void> {
    const model = this.#model;
    if (guest.firmware === undefined) return;
    if (process.firmware === undefined) return this.#report("hardware", `${guest.name} runs without UEFI variables`);
    // A change that its host cannot record would rightly keep the guest from starting elsewhere.
    const number =
      model.isOutOfReach(guest) || guest.isUnpromised || model.share === "full" ? undefined : this.#nextWrite++;
    const written = new Set(number === undefined ? [] : [number]);
    if (number !== undefined && !(await writeFirmware(process, number))) model.unacknowledged.add(number);
    const stored = readFirmware(process.firmware);
    const check = (kind: keyof Firmware) => {
      const expected = written.union(guest.firmware?.[kind] ?? written).difference(model.unacknowledged);
      const found = stored[kind].difference(model.unacknowledged);
      const [lost, extra] = [expected.difference(found), found.difference(expected)];
      const subject = `${firmwareNames[kind]} of ${guest.name}`;
      if (lost.size > 0) this.#report("lost data", `the writes ${[...lost]} are missing from ${subject}`);
      if (extra.size > 0) this.#report("foreign data", `the writes ${[...extra]} should not be in ${subject}`);
      return found;
    };
    guest.firmware = { variables: check("variables"), tpm: check("tpm") };
  }

  /** Checks that no other file than a guest's was changed, and none deleted without cause. */
  async checkFiles(processes: readonly Process[]): Promise<{ created: string[]; deleted: string[] }> {
    const model = this.#model;
    model.images = await this.#images.list();
    const [before, now] = [this.#files, new Map(model.images)];
    const isBusy = (path: string) =>
      [...model.busy].some((name) => path.includes(name) || filesOf(model.guests.get(name)).includes(path));
    // The files of an open job are judged when it ends.
    for (const path of now.keys()) if (isBusy(path) && !before.has(path)) now.delete(path);
    for (const [path, image] of before) if (isBusy(path)) now.set(path, image);
    const created = [...now.keys()].filter((path) => !before.has(path));
    const deleted = [...before.keys()].filter((path) => !now.has(path));
    for (const path of created) this.#assign(path);
    const open = processes.flatMap(({ disks }) => [...disks.values()].flatMap(({ files }) => files.slice(0, 1)));
    const inUse = [...[...model.guests.values()].flatMap(filesOf), ...open];
    for (const path of deleted)
      if (!model.deletable.has(path.replace(/\/\.([^/]+)\.owner$/, "/$1.qcow2")))
        this.#report("deleted file", `${path} was deleted`);
    for (const [path, { version }] of now)
      if ((before.get(path)?.version ?? version) !== version && ![...inUse, ...this.#inUse].includes(path))
        this.#report("changed file", `${path} was changed, although no guest has it`);
    for (const { terms } of model.guests.values())
      for (const disk of terms.disks.values()) disk.files = disk.files.filter((file) => now.has(file));
    this.#files = now;
    this.#inUse = inUse;
    if (model.busy.size === 0) model.deletable.clear();
    return { created, deleted };
  }

  /** No process shows the new images of a guest that is off, so they are assigned by their names. */
  #assign(path: string): void {
    const [, name = "", target = "vda"] = /^(?:berth-)?([a-z]+)(?:-(vd.))?/.exec(volumeName(path)) ?? [];
    const disk = this.#model.guests.get(name)?.terms.disks.get(target);
    if (disk !== undefined && !disk.files.includes(path)) disk.files = [path, ...disk.files];
  }
}
