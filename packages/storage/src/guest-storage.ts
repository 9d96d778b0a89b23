/** What is known of each guest's way to its storage, noted while all is well: after its process has ended the kernel tells no more whose it was. */
import type { GuestId, ProcessIdentity } from "@berth/claims";
import { hasKernelStorage, openFiles } from "./open-files.ts";
import { connectionsOf, destroyConnections, type Ends, tcpConnections } from "./storage-connections.ts";

interface Noted {
  readonly connections: readonly Ends[];
  readonly kernel: boolean;
}

/** The storage of one host's guests. */
export class GuestStorage {
  readonly #noted = new Map<GuestId, Noted>();
  /** Those to be severed in this turn of the event loop: one call of `ss` serves them all. */
  #severing: Map<GuestId, readonly Ends[]> | undefined;
  #table: ReadonlyMap<string, Ends> = new Map();

  /** Looks at living processes; of one that has ended the last note stays. */
  note(guests: ReadonlyMap<GuestId, ProcessIdentity>): void {
    if (guests.size === 0) return;
    const all = tcpConnections();
    for (const [guest, { pid }] of guests) {
      const files = openFiles(pid);
      if (files.length === 0) continue;
      this.#noted.set(guest, { connections: connectionsOf(files, all), kernel: hasKernelStorage(pid, files) });
    }
  }

  /** Whether requests of this guest outlive its process. */
  isKernels(guest: GuestId): boolean {
    return this.#noted.get(guest)?.kernel ?? false;
  }

  /** Forgets all but these. */
  keep(guests: ReadonlySet<GuestId>): void {
    for (const guest of this.#noted.keys()) if (!guests.has(guest)) this.#noted.delete(guest);
  }

  /** Destroys the connections of a guest, those noted before included. */
  sever(guest: GuestId, process: ProcessIdentity | undefined): void {
    const known = this.#noted.get(guest);
    if (this.#severing === undefined) {
      this.#severing = new Map();
      this.#table = tcpConnections();
      setImmediate(() => this.#severAll());
    }
    const files =
      process === undefined || (known !== undefined && this.#table.size === 0) ? [] : openFiles(process.pid);
    const now = connectionsOf(files, this.#table);
    const kernel = known?.kernel ?? (process !== undefined && hasKernelStorage(process.pid, files));
    const all = [...(known?.connections ?? []), ...now];
    const connections = [...new Map(all.map((ends) => [JSON.stringify(ends), ends])).values()];
    this.#noted.set(guest, { connections, kernel });
    this.#severing.set(guest, connections);
  }

  #severAll(): void {
    const connections = [...(this.#severing?.values() ?? [])].flat();
    this.#severing = undefined;
    // What it cannot do was found out at the start and is told in the status; the kill follows in any case.
    if (connections.length > 0) void destroyConnections(connections);
  }
}
