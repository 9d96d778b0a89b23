import { existsSync } from "node:fs";
import type { GuestId, ProcessIdentity, StoragePath } from "@berth/claims";
import { type ClientUse, lateWriteUse, mergeUses, refreshUse } from "./holdback/kernel-clients.ts";
import { openFiles, writesOutliveProcess } from "./open-files.ts";
import { connectionsOf, destroyConnections, type Endpoints, tcpConnections } from "./tcp-connections.ts";

interface StorageUse {
  readonly connections: readonly Endpoints[];
  readonly writesOutlive: boolean;
  /** Present if writes outlive the process. */
  readonly clients: ClientUse | undefined;
  /** The process that has the connections, until it is seen to have exited. */
  readonly pid?: number;
  /** The process's open files, and how often they have been the same since. */
  readonly basis?: { readonly opened: string; readonly repeats: number };
}

/** A new disk or connection shows in the open files. While those are unchanged, the costly rest is read less often. */
const completeEvery = 6;

/** Records how each guest reaches its storage, because the kernel no longer shows that once its process has exited. */
export class GuestStorage {
  readonly #recorded = new Map<GuestId, StorageUse>();
  /** Connections to destroy, batched per event loop iteration so that one `ss` call serves all guests. */
  #severing: Map<GuestId, readonly Endpoints[]> | undefined;
  #table: ReadonlyMap<string, Endpoints> = new Map();

  /** Records the guests' current storage use. If a process has exited, its last record is kept. */
  record(guests: ReadonlyMap<GuestId, ProcessIdentity>): void {
    let all: ReturnType<typeof tcpConnections> | undefined;
    for (const [guest, { pid }] of guests) {
      const files = openFiles(pid);
      const opened = `${pid} ${files.map(({ fd, target }) => `${fd} ${target}`).join("\0")}`;
      const known = this.#recorded.get(guest);
      const repeats = known?.basis?.opened === opened ? known.basis.repeats + 1 : 0;
      const basis = { opened, repeats };
      // A new socket may not have been connected at the first look, so the second one is complete too.
      if (known !== undefined && repeats > 1 && repeats % completeEvery !== 0) {
        this.#recorded.set(guest, { ...known, basis });
        continue;
      }
      const writesOutlive = writesOutliveProcess(pid, files);
      if (files.length === 0 || writesOutlive === undefined) continue;
      all ??= tcpConnections();
      const clients = writesOutlive ? lateWriteUse(pid, files) : undefined;
      this.#recorded.set(guest, { connections: connectionsOf(files, all), writesOutlive, clients, basis, pid });
    }
  }

  writesOutliveQemu(guest: GuestId): boolean {
    return this.#recorded.get(guest)?.writesOutlive ?? false;
  }

  /** Returns every path that the guest's late writes can take, or undefined if one of them cannot be blocked. */
  lateWritePaths(guest: GuestId): readonly StoragePath[] | undefined {
    const known = this.#recorded.get(guest);
    if (known?.clients === undefined) return undefined;
    const clients = refreshUse(known.clients);
    // A device can be unreadable for a moment, so only the paths are remembered.
    this.#recorded.set(guest, { ...known, clients: { ...known.clients, paths: clients.paths } });
    // A process that has already closed its disks shows no path, although its writes had one.
    return clients.isComplete && clients.paths.length > 0 ? clients.paths : undefined;
  }

  isRemote(guest: GuestId, process: ProcessIdentity): boolean {
    if (!this.#recorded.has(guest)) this.record(new Map([[guest, process]]));
    const use = this.#recorded.get(guest);
    return use !== undefined && (use.writesOutlive || use.connections.length > 0);
  }

  retain(guests: ReadonlySet<GuestId>): void {
    for (const guest of this.#recorded.keys()) if (!guests.has(guest)) this.#recorded.delete(guest);
  }

  sever(guest: GuestId, process: ProcessIdentity | undefined): void {
    const known = this.#recorded.get(guest);
    if (this.#severing === undefined) {
      this.#severing = new Map();
      this.#table = tcpConnections();
      setImmediate(() => this.#severAll());
    }
    const isIdle = known !== undefined && !known.writesOutlive && this.#table.size === 0;
    const files = process === undefined || isIdle ? [] : openFiles(process.pid);
    const now = connectionsOf(files, this.#table);
    const writesOutlive = known?.writesOutlive ?? (process && writesOutliveProcess(process.pid, files)) ?? false;
    const all = [...(known?.connections ?? []), ...now];
    const connections = [...new Map(all.map((ends) => [JSON.stringify(ends), ends])).values()];
    // A disk may have been added since the last record, and a dying process has already closed some.
    const current = writesOutlive && process !== undefined ? lateWriteUse(process.pid, files) : undefined;
    const uses = [known?.clients, current].filter((use) => use !== undefined);
    this.#recorded.set(guest, { connections, writesOutlive, clients: uses.length > 0 ? mergeUses(uses) : undefined });
    this.#severing.set(guest, connections);
  }

  /**
   * Destroys the connections that exited processes have left behind. If QEMU crashes while its storage is unreachable,
   * the kernel would send its last writes after the guest's next run has begun.
   */
  severOrphans(): void {
    for (const [guest, { pid, connections }] of this.#recorded)
      if (pid !== undefined && connections.length > 0 && !existsSync(`/proc/${pid}`)) this.sever(guest, undefined);
  }

  #severAll(): void {
    const connections = [...(this.#severing?.values() ?? [])].flat();
    this.#severing = undefined;
    // The result is ignored: a host that cannot destroy connections reports so at startup, and the guest is killed
    // anyway.
    if (connections.length > 0) void destroyConnections(connections);
  }
}
