import { realpathSync } from "node:fs";
import { uptime } from "node:os";
import { basename } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { isDeepStrictEqual } from "node:util";
import type { GuestId } from "@berth/claims";
import {
  disksByTarget,
  guestHardware,
  isEncrypted,
  parseXml,
  readDisk,
  writtenDisks,
  type XmlElement,
} from "@berth/domain-xml";
import { guestProcess } from "@berth/drivers/libvirt/guest-process";
import { isActive } from "@berth/model";
import { isFound } from "@berth/records/disks";
import { Semaphore } from "@berth/runtime/process/semaphore";
import { readOrUndefined } from "@berth/runtime/state/read-text";
import { type DiskSource, diskHost, imageFiles, inspectDisks } from "@berth/storage";
import type { HostContext } from "../core/host-context.ts";
import { type DefinitionDependencies, firstDefinition } from "./definitions/next-definition.ts";
import type { GuestDetails, Hardware } from "./guest-calls.ts";
import type { HostHypervisors } from "./host-hypervisors.ts";

interface Dependencies extends Pick<HostContext, "home" | "domains">, DefinitionDependencies {
  readonly hypervisors: Pick<HostHypervisors, "of" | "hasMemory">;
}

/** Linux reports the times of a process in these units on every architecture. */
const ticksPerSecond = 100;
const sampleMs = 300;
/** An image's size costs a child process, and rarely changes. */
const sizeTtlMs = 60_000;
/** A Ceph cluster that does not respond must not hold up the other details. */
const clusterWaitMs = 2_000;

/** Reads what guests have and use. It never asks QEMU, since a query that hangs would hold up the dead-man's pause. */
export class LocalDetails {
  readonly #deps: Dependencies;
  readonly #sizes = new Map<string, Promise<number | undefined>>();
  readonly #processes = new Semaphore(2);
  #sizesSinceMs = 0;

  readonly #volumeBytes: (disk: DiskSource) => Promise<number | undefined>;

  constructor(deps: Dependencies, volumeBytes: (disk: DiskSource) => Promise<number | undefined>) {
    this.#volumeBytes = volumeBytes;
    this.#deps = deps;
  }

  async read(guests: readonly GuestId[], isFresh = false): Promise<GuestDetails[]> {
    if (isFresh || performance.now() - this.#sizesSinceMs > sizeTtlMs) this.forgetSizes();
    return (await Promise.all(guests.map((guest) => this.#read(guest, isFresh)))).filter((each) => each !== undefined);
  }

  forgetSizes(): void {
    this.#sizes.clear();
    this.#sizesSinceMs = performance.now();
  }

  async #read(guest: GuestId, isFresh: boolean): Promise<GuestDetails | undefined> {
    const { domains, hypervisors, home, policy } = this.#deps;
    const domain = domains.byName.get(guest);
    if (policy.isManaged(guest)) return undefined;
    if (domain === undefined) return this.#readPromised(guest);
    const hypervisor = await hypervisors.of(guest);
    const definition = async (view: "active" | "inactive") => {
      const { texts } = await hypervisor.domainXml([guest], view, { fresh: new Set(isFresh ? [guest] : []) });
      const parse = parseXml(texts.get(guest) ?? "");
      return parse.ok ? parse.root : undefined;
    };
    const active = isActive(domain.state);
    const defined = await definition("inactive");
    const root = active ? await definition("active") : defined;
    if (root === undefined) return undefined;
    const [now, next] = [guestHardware(root), guestHardware(defined ?? root)];
    const [use, disks] = await Promise.all([
      useOf(guestProcess({ guest, uuid: domain.uuid })?.pid, now.vcpus),
      hypervisors.hasMemory(guest) ? this.#withSizes(now.disks, root) : now.disks,
    ]);
    return {
      name: guest,
      host: home.self,
      active,
      ...use,
      ...now,
      disks,
      ...(!isSameHardware(now, next) && { next_start: next }),
    };
  }

  async #readPromised(guest: GuestId): Promise<GuestDetails | undefined> {
    const root = firstDefinition(this.#deps, guest);
    if (root === undefined || !(await this.#inspect(root)).every(isFound)) return undefined;
    const hardware = guestHardware(root);
    const disks = await this.#withSizes(hardware.disks, root);
    const { home, policy } = this.#deps;
    const outsider = policy.promises.get(guest)?.hostHolds === false && { in_class: false };
    return { name: guest, host: home.self, active: false, defined: false, ...outsider, ...hardware, disks };
  }

  #inspect(root: XmlElement) {
    const { policy, home } = this.#deps;
    const sources = writtenDisks(root).map(({ source }) => source);
    return inspectDisks(sources, diskHost(policy.resolveVolume), home.self);
  }

  async #withSizes(disks: Hardware["disks"], root: XmlElement): Promise<Hardware["disks"]> {
    const [written, elements, found] = [writtenDisks(root), disksByTarget(root), await this.#inspect(root)];
    return Promise.all(
      disks.map(async (disk) => {
        const { path, status, stamp } = found[written.findIndex(({ target }) => target === disk.target)] ?? {};
        const source = readDisk(elements.get(disk.target) ?? root);
        if (source?.protocol === "rbd" && disk.format === "raw") {
          const size = this.#sizeOf(source.place, () => this.#volumeBytes(source));
          return { ...disk, size_bytes: await Promise.race([size, delay(clusterWaitMs, undefined, { ref: false })]) };
        }
        if (path === undefined || status?.is !== "present") return disk;
        // An open device could not be released for a failover, so its size comes from the kernel's files.
        if (stamp === undefined) return { ...disk, size_bytes: disk.format === "raw" ? deviceBytes(path) : undefined };
        const format = disk.format === "raw" && isEncrypted(elements.get(disk.target) ?? root) ? "luks" : disk.format;
        return {
          ...disk,
          size_bytes:
            format === "qcow2" || format === "luks"
              ? await this.#sizeOf(path, async () => (await imageFiles.sizes({ path, format })).bytes)
              : status.bytes,
          used_bytes: status.usedBytes,
        };
      }),
    );
  }

  #sizeOf(path: string, read: () => Promise<number | undefined>): Promise<number | undefined> {
    const size = this.#sizes.get(path) ?? this.#processes.run(read).catch(() => undefined);
    this.#sizes.set(path, size);
    return size;
  }
}

/** An empty drive loses its format only in the live definition, and libvirt sorts only the persistent one. */
function isSameHardware(one: Hardware, other: Hardware): boolean {
  const [left, right] = [one, other].map(({ vcpus, memory_bytes, disks, nics }) => [
    vcpus,
    memory_bytes,
    new Set(disks.map(({ target, source }) => `${target} ${source}`)),
    new Set(nics),
  ]);
  return isDeepStrictEqual(left, right);
}

function deviceBytes(path: string): number | undefined {
  try {
    return Number(readOrUndefined(`/sys/class/block/${basename(realpathSync(path))}/size`)) * 512 || undefined;
  } catch {
    return undefined;
  }
}

async function useOf(
  pid: number | undefined,
  vcpus: number,
): Promise<Pick<GuestDetails, "uptime_seconds" | "cpu_percent" | "memory_used_bytes">> {
  const before = pid === undefined ? undefined : sample(pid);
  if (pid === undefined || before === undefined) return {};
  await delay(sampleMs);
  const after = sample(pid);
  if (after === undefined) return {};
  const busy = (1000 * (after.cpuSeconds - before.cpuSeconds)) / (after.atMs - before.atMs) / vcpus;
  return {
    uptime_seconds: Math.max(0, Math.round(uptime() - after.startedSeconds)),
    cpu_percent: Math.min(100, Math.round(100 * busy)),
    memory_used_bytes: Number(/^VmRSS:\s*(\d+)/m.exec(readOrUndefined(`/proc/${pid}/status`) ?? "")?.[1] ?? 0) * 1024,
  };
}

/** The numbers of the fields are those of proc_pid_stat(5). */
function sample(pid: number) {
  const line = readOrUndefined(`/proc/${pid}/stat`);
  if (line === undefined) return undefined;
  const seconds = (field: number) =>
    Number(line.slice(line.lastIndexOf(")") + 2).split(" ")[field - 3]) / ticksPerSecond;
  return { atMs: performance.now(), cpuSeconds: seconds(14) + seconds(15), startedSeconds: seconds(22) };
}
