/** Freezes QEMU with SIGSTOP, which unlike the cgroup freezer needs no cgroup of the guest's own and shows which threads still wait in the kernel. */
import type { FrozenState, GuestId, ProcessIdentity } from "@berth/claims";
import { type GuestStorage, isOnReplica, MountProbes, type WritableFile, writableFiles } from "@berth/storage";
import { hasEnded, isAlive, threadStates } from "./guest-process.ts";

export class QemuFreezer {
  readonly #storage: Pick<GuestStorage, "isRemote">;
  readonly #probes = new MountProbes();
  /** Of each frozen guest, which cannot open or close any. */
  readonly #files = new Map<GuestId, readonly WritableFile[]>();
  /** Frozen guests without remote storage. Their locks count too: a file system that looks local may be shared between hosts that are containers. */
  readonly #allLocal = new Set<GuestId>();

  constructor(storage: Pick<GuestStorage, "isRemote">) {
    this.#storage = storage;
  }

  /** False if it must be killed instead. */
  freeze(guest: GuestId, target: ProcessIdentity): boolean {
    // Whoever has stopped it will continue it, lease or not.
    if ([...threadStates(target.pid).values()].some((state) => state === "T" || state === "t")) return false;
    const files = writableFiles(target.pid);
    if (!isAlive(target) || !signal(sleepingThread(target.pid), "SIGSTOP")) return false;
    this.#files.set(guest, files);
    if (this.#storage.isRemote(guest, target) || isOnReplica(target.pid)) this.#allLocal.delete(guest);
    else this.#allLocal.add(guest);
    this.#askMounts(files);
    return true;
  }

  inspect(guest: GuestId, target: ProcessIdentity): FrozenState {
    if (hasEnded(target)) return { kind: "gone" };
    const states = new Set(threadStates(target.pid).values());
    // Once one thread has stopped, none returns from the kernel without stopping too.
    if (!states.has("T")) return { kind: "executing" };
    const files = this.#files.get(guest) ?? writableFiles(target.pid);
    this.#files.set(guest, files);
    const mounts = this.#askMounts(files);
    const waits = states.has("D") || mounts.has("waits");
    const isUnsettled = states.has("R") || mounts.has("unknown");
    return {
      kind: "frozen",
      storage: waits ? "waits" : isUnsettled ? "unknown" : "responds",
      ...((waits || isUnsettled) && isOnReplica(target.pid) && { isOnReplica: true }),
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

  /** Threads do not show everything: with `io='native'` or `io_uring` none waits for its requests. */
  #askMounts(files: readonly WritableFile[]): ReadonlySet<string> {
    return new Set(files.flatMap(({ remoteMount, path }) => (remoteMount ? this.#probes.ask(remoteMount, path) : [])));
  }
}

/**
 * The kernel gives a signal to the thread that it was sent to if it can, and the others run on until that one takes it, which a thread that
 * hangs in storage does not. QEMU's second thread reclaims memory and does no I/O.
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
