/** Unlike the cgroup freezer, SIGSTOP needs no dedicated cgroup and shows which threads are blocked in the kernel. */
import type { FrozenState, GuestId, ProcessIdentity } from "@berth/claims";
import {
  type GuestStorage,
  hasOfflineDevice,
  isOnReplica,
  MountProbes,
  openFiles,
  type WritableFile,
  writableFiles,
} from "@berth/storage";
import { hasEnded, isAlive, threadStates } from "./guest-process.ts";

export class QemuFreezer {
  readonly #storage: Pick<GuestStorage, "isRemote">;
  readonly #probes = new MountProbes();
  /** The writable files of each frozen guest. They can be cached, since a frozen process opens and closes nothing. */
  readonly #files = new Map<GuestId, readonly WritableFile[]>();
  /** Frozen guests without remote storage. Their locks count too: container hosts may share a "local" file system. */
  readonly #allLocal = new Set<GuestId>();

  constructor(storage: Pick<GuestStorage, "isRemote">) {
    this.#storage = storage;
  }

  /** Returns false if the guest must be killed instead. */
  freeze(guest: GuestId, target: ProcessIdentity): boolean {
    // A process that something else has stopped may be continued by it, regardless of the lease.
    if ([...threadStates(target.pid).values()].some((state) => state === "T" || state === "t")) return false;
    const files = writableFiles(target.pid);
    if (!isAlive(target) || !signal(sleepingThread(target.pid), "SIGSTOP")) return false;
    this.#files.set(guest, files);
    if (this.#storage.isRemote(guest, target) || isOnReplica(target.pid)) this.#allLocal.delete(guest);
    else this.#allLocal.add(guest);
    this.#probeMounts(files);
    return true;
  }

  inspect(guest: GuestId, target: ProcessIdentity): FrozenState {
    if (hasEnded(target)) return { kind: "gone" };
    const states = new Set(threadStates(target.pid).values());
    // Once one thread has stopped, none returns from the kernel without stopping too.
    if (!states.has("T")) return { kind: "executing" };
    const files = this.#files.get(guest) ?? writableFiles(target.pid);
    this.#files.set(guest, files);
    const mounts = this.#probeMounts(files);
    const waits = states.has("D") || mounts.has("waits");
    const isUnsettled = states.has("R") || mounts.has("unknown");
    return {
      kind: "frozen",
      storage: waits ? "waits" : isUnsettled ? "unknown" : "responds",
      ...((waits || isUnsettled) && isOnReplica(target.pid) && { isOnReplica: true }),
      ...(!waits && hasOfflineDevice(target.pid, openFiles(target.pid)) && { isOffline: true }),
      holdsLocks: files.some(
        ({ isLocked, remoteMount }) => isLocked && (remoteMount !== undefined || this.#allLocal.has(guest)),
      ),
    };
  }

  thaw(guest: GuestId, target: ProcessIdentity): void {
    this.forget(guest);
    if (isAlive(target)) signal(target.pid, "SIGCONT");
  }

  forget(guest: GuestId): void {
    this.#files.delete(guest);
    this.#allLocal.delete(guest);
  }

  /** Thread states are not enough: with `io='native'` or `io_uring`, no thread blocks on its requests. */
  #probeMounts(files: readonly WritableFile[]): ReadonlySet<string> {
    return new Set(files.flatMap(({ remoteMount, path }) => (remoteMount ? this.#probes.ask(remoteMount, path) : [])));
  }
}

/**
 * Picks a sleeping thread as the signal's target. The kernel prefers to deliver a signal to the addressed thread, and
 * the other threads keep running until that thread handles it, which a thread blocked on storage never does. QEMU's
 * second thread only reclaims memory and does no I/O.
 */
function sleepingThread(pid: number): number {
  const sleeping = [...threadStates(pid)].filter(([thread, state]) => thread !== pid && state === "S");
  return sleeping[0]?.[0] ?? pid;
}

function signal(thread: number, name: "SIGSTOP" | "SIGCONT"): boolean {
  try {
    return process.kill(thread, name);
  } catch {
    return false;
  }
}
