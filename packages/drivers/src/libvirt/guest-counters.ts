/**
 * Reads what guests have used so far, without making QEMU touch their storage.
 *
 * One bulk call has the traffic of all NICs. It must not ask for disks: libvirt would have QEMU look up the size of each
 * image, and on a share that hangs QEMU could then no longer be paused. The totals of a guest's disks come from a call
 * that QEMU answers from memory, and its CPU time and memory from the kernel.
 */
import type { ProcessIdentity } from "@berth/claims";
import type { ObservedDomain } from "@berth/model";
import { settledWithin } from "@berth/runtime/process/settled-within";
import { readOrUndefined } from "@berth/runtime/state/read-text";
import { type Connection, connect, type DomainStats } from "node-libvirt";
import type { GuestCounters } from "../hypervisor.ts";
import { guestProcess } from "./guest-process.ts";

type Counters = { -readonly [Name in keyof GuestCounters]: GuestCounters[Name] };

/** Linux reports the times of a process in these units on every architecture. */
const ticksPerSecond = 100;
const waitMs = 10_000;
/** An abandoned call would still hold a worker of libvirtd, and the next one would hold another. */
const noDeadline = { deadlineMs: Number.POSITIVE_INFINITY };

export class GuestCounterReader {
  readonly #uri: string;
  /** By UUID. Finding a process costs several reads, so it is done once for each run of a guest. */
  #processes = new Map<string, { readonly run: number | undefined; readonly process: ProcessIdentity | undefined }>();
  #query: Promise<void> | undefined;

  constructor(uri: string) {
    this.#uri = uri;
  }

  /** Never rejects. While an earlier query waits for a guest that hangs, only the kernel's counters are read. */
  async read(domains: readonly ObservedDomain[]): Promise<ReadonlyMap<string, GuestCounters>> {
    this.#processes = new Map(
      domains.map(({ name, uuid, run }) => {
        const known = this.#processes.get(uuid);
        return [
          uuid,
          known?.process && known.run === run ? known : { run, process: guestProcess({ guest: name, uuid }) },
        ];
      }),
    );
    const found = new Map(domains.map(({ name, uuid }) => [name, processCounters(this.#processes.get(uuid)?.process)]));
    if (this.#query !== undefined || domains.length === 0) return found;
    this.#query = queryLibvirt(this.#uri, found)
      // The polls report a hypervisor that does not respond.
      .catch(() => {})
      .finally(() => {
        this.#query = undefined;
      });
    await settledWithin(waitMs, this.#query);
    // A late response must not change what has been returned.
    return this.#query === undefined ? found : structuredClone(found);
  }
}

/** Uses a dedicated connection and one call at a time, so that guests that hang hold at most one worker of libvirtd. */
async function queryLibvirt(uri: string, found: ReadonlyMap<string, Counters>): Promise<void> {
  await using connection = await connect(uri, { readOnly: true });
  const all = await connection.domains.allStats({ state: true, interface: true }, { active: true }, noDeadline);
  for (const { domain, params } of all) Object.assign(found.get(domain.name) ?? {}, networkCounters(params));
  for (const stats of all) {
    const counters = found.get(stats.domain.name);
    // The guest may have stopped meanwhile.
    if (counters !== undefined) await queryGuest(connection, stats, counters).catch(() => {});
  }
}

async function queryGuest({ domains }: Connection, { domain, state }: DomainStats, counters: Counters): Promise<void> {
  counters.cpuSeconds ??= (await domains.info(domain, noDeadline)).cpuTimeNs / 1e9;
  // A paused guest may be starting, arriving or waiting for its storage.
  if (state?.state !== "running") return;
  const { reads, writes, readBytes, writtenBytes } = await domains.blockStats(domain, "", noDeadline);
  Object.assign(counters, { reads, writes, readBytes, writtenBytes });
}

/** libvirt has no counts for a NIC without a device on the host, such as one of the type `user`. */
function networkCounters(params: DomainStats["params"]): Counters {
  const total = (direction: "rx" | "tx") =>
    Array.from({ length: Number(params.get("net.count") ?? 0) }, (_, nic) =>
      Number(params.get(`net.${nic}.${direction}.bytes`) ?? 0),
    ).reduce((sum, bytes) => sum + bytes, 0);
  return { receivedBytes: total("rx"), sentBytes: total("tx") };
}

/** The numbers of the fields are those of proc_pid_stat(5). */
function processCounters(process: ProcessIdentity | undefined): Counters {
  const line = process && readOrUndefined(`/proc/${process.pid}/stat`);
  if (process === undefined || line === undefined) return {};
  const fields = line.slice(line.lastIndexOf(")") + 2).split(" ", 20);
  const field = (number: number) => Number(fields[number - 3]);
  if (field(22) !== process.startTicks) return {};
  const residentKib = /^VmRSS:\s*(\d+)/m.exec(readOrUndefined(`/proc/${process.pid}/status`) ?? "")?.[1];
  return {
    cpuSeconds: (field(14) + field(15)) / ticksPerSecond,
    ...(residentKib !== undefined && { memoryBytes: Number(residentKib) * 1024 }),
  };
}
