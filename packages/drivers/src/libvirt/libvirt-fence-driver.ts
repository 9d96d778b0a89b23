import type { CallOutcome, DeadManObservation, GuestId, ProcessIdentity } from "@berth/claims";
import { settledWithin } from "@berth/runtime/process/settled-within";
import { blockPaths, GuestStorage, probeConnectionDestroy, unblockPaths } from "@berth/storage";
import type { FenceDriver, GuestFreezer, NamedGuest, TrackedGuest, WriteBlocker } from "../fence-driver.ts";
import { pollGuests } from "./guest-poll.ts";
import {
  type CommandLines,
  findGuestProcesses,
  guestProcess,
  killProcess,
  type ProcessPaths,
  programOf,
  readCommandLines,
} from "./guest-process.ts";
import { type LibvirtPower, openLibvirtPower } from "./libvirt-power.ts";
import { QemuFreezer } from "./qemu-freezer.ts";
import { UnlistedGuests } from "./unlisted-guests.ts";

/** How long a poll waits for pending suspends, so that it sees their effect. A suspend takes 3 ms. */
const suspendWaitMs = 60;

export function openLibvirtFenceDriver(uri: string, paths: ProcessPaths): FenceDriver {
  const driver = new LibvirtFenceDriver({ libvirt: openLibvirtPower(uri) }, { paths });
  void driver.probe();
  return driver;
}

class LibvirtFenceDriver implements FenceDriver {
  readonly #libvirt: LibvirtPower;
  readonly #paths: ProcessPaths;
  readonly #storage = new GuestStorage();
  readonly #freezer = new QemuFreezer(this.#storage);
  readonly #releasing = new Map<GuestId, AbortController>();
  readonly #suspending = new Map<GuestId, Promise<CallOutcome>>();
  #degraded: readonly string[] = [];
  /** Cached for one event loop iteration, in which all of a host's guests are killed and each may need the scan. */
  #commandLines: CommandLines | undefined;

  readonly blocker: WriteBlocker;
  readonly freezer: GuestFreezer = {
    freeze: (named) => {
      const process = this.#currentProcess(named);
      if (process === undefined || process === "unknown" || !this.#freezer.freeze(named.guest, process))
        return undefined;
      // Cancel a pending disk release: the guest is resumed after the thaw, and must keep its disks.
      this.#releasing.get(named.guest)?.abort();
      return process;
    },
    inspect: (guest, process) => this.#freezer.inspect(guest, process),
    thaw: (guest, process) => this.#freezer.thaw(guest, process),
  };

  constructor(deps: { readonly libvirt: LibvirtPower }, init: { readonly paths: ProcessPaths }) {
    this.#libvirt = deps.libvirt;
    this.#paths = init.paths;
    const unlisted = new UnlistedGuests(init.paths);
    this.blocker = { block: blockPaths, unblock: unblockPaths, findUnlisted: (listed) => unlisted.find(listed) };
  }

  get up(): boolean {
    return this.#libvirt.up;
  }

  get degraded(): readonly string[] {
    return this.#degraded;
  }

  /** Checks whether this host can destroy storage connections, and records the result in `degraded`. */
  async probe(): Promise<void> {
    const reason = await probeConnectionDestroy();
    if (reason === undefined) return;
    const effect = "if a guest's network storage hangs, its last writes may arrive late";
    this.#degraded = [`connections to storage cannot be cut (${reason}): ${effect}`];
  }

  async poll(guests: readonly TrackedGuest[]): Promise<readonly DeadManObservation[]> {
    await settledWithin(suspendWaitMs, ...this.#suspending.values());
    const observed = pollGuests(guests, await this.#libvirt.activeDomains(), this.#paths);
    return observed.map((observation) => {
      if (!this.#storage.writesOutliveQemu(observation.guest)) return observation;
      const storagePaths = this.#storage.lateWritePaths(observation.guest);
      return { ...observation, kernelStorage: true, ...(storagePaths && { storagePaths }) };
    });
  }

  suspend(named: NamedGuest): Promise<CallOutcome> {
    const pending = this.#suspending.get(named.guest);
    if (pending !== undefined) return pending;
    const done = this.#libvirt.suspend(named).finally(() => this.#suspending.delete(named.guest));
    this.#suspending.set(named.guest, done);
    return done;
  }

  releaseDisks(named: NamedGuest): Promise<CallOutcome> {
    const release = new AbortController();
    this.#releasing.set(named.guest, release);
    return this.#libvirt.releaseDisks(named, this.#programOf(named), release.signal).finally(() => {
      if (this.#releasing.get(named.guest) === release) this.#releasing.delete(named.guest);
    });
  }

  reacquireDisks(named: NamedGuest, staysPaused: boolean): Promise<CallOutcome> {
    return this.#libvirt.reacquireDisks(named, this.#programOf(named), staysPaused);
  }

  recordStorage(guests: readonly TrackedGuest[]): void {
    this.#storage.retain(new Set(guests.map(({ guest }) => guest)));
    const live = guests.flatMap((named) => {
      const process = guestProcess(named, this.#paths);
      return process === undefined ? [] : ([[named.guest, process]] as const);
    });
    this.#storage.record(new Map(live));
  }

  severOrphans(): void {
    this.#storage.severOrphans();
  }

  sever(named: NamedGuest): void {
    this.#storage.sever(named.guest, guestProcess(named, this.#paths));
  }

  kill(named: NamedGuest, recorded: ProcessIdentity | undefined): "done" | "failed" {
    this.#freezer.forget(named.guest);
    const outcome = recorded === undefined ? "gone" : killProcess(recorded, this.#paths);
    // The recorded process may be from an earlier run of the guest, so the current process is killed as well.
    const current = outcome === "gone" ? this.#currentProcess(named) : undefined;
    if (current === "unknown") return "failed";
    const outcomes = current === undefined ? [outcome] : [outcome, killProcess(current, this.#paths)];
    return outcomes.includes("failed") ? "failed" : "done";
  }

  async close(): Promise<void> {
    await this.#libvirt.close();
  }

  #programOf(named: NamedGuest): string {
    const process = guestProcess(named, this.#paths);
    return process === undefined ? named.guest : programOf(process.pid);
  }

  #currentProcess(named: NamedGuest): ProcessIdentity | "unknown" | undefined {
    try {
      return guestProcess(named, this.#paths) ?? findGuestProcesses([named], this.#readCommandLines()).get(named.guest);
    } catch {
      return "unknown";
    }
  }

  #readCommandLines(): CommandLines {
    if (this.#commandLines !== undefined) return this.#commandLines;
    setImmediate(() => {
      this.#commandLines = undefined;
    });
    this.#commandLines = readCommandLines();
    return this.#commandLines;
  }
}
