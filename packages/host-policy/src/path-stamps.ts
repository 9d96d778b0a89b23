/** Detects changes to the files that a policy accessed, without blocking on a hung mount. */
import { canHang, diskHost, type PathStatus, riskyMountOf, statPaths } from "@berth/storage";
import { stampOf } from "./watched-world.ts";

/** Minimum interval between background probes, each of which costs one child process per mount. */
const probePeriodMs = 2_000;
/** How long a load waits for a probe before it goes on with the last result. */
const probeWaitMs = 1_000;

/** The stamp of a path whose mount did not respond. It differs from every real stamp. */
export const unknownStamp = "unknown";

export class PathStamps {
  readonly #recorded: ReadonlyMap<string, string>;
  readonly #probed = new Map<string, string>();
  #probing: Promise<void> | undefined;
  #probedAtMs = performance.now();

  /** @param recorded the stamp of each path when it was accessed */
  constructor(recorded: ReadonlyMap<string, string>) {
    this.#recorded = recorded;
  }

  /** In the order of the recorded paths. Paths that can hang yield their last stamp and are probed in the background. */
  current(): readonly string[] {
    const risky = this.#riskyPaths();
    if (performance.now() - this.#probedAtMs >= probePeriodMs) void this.#probe(risky);
    return [...this.#recorded].map(([path, stamp]) =>
      risky.has(path) ? (this.#probed.get(path) ?? stamp) : stampOf(path),
    );
  }

  isUnchanged(): boolean {
    const current = this.current();
    return [...this.#recorded.values()].every((stamp, index) => stamp === current[index]);
  }

  /** Brings {@link current} up to date for the mounts that respond promptly. */
  async refresh(): Promise<void> {
    const risky = this.#riskyPaths();
    if (risky.size === 0) return;
    const { promise, resolve } = Promise.withResolvers<void>();
    const timer = setTimeout(resolve, probeWaitMs);
    // Start a new probe: one in progress may have read the path before the change that the caller wants to see.
    await Promise.race([promise, Promise.resolve(this.#probing).then(() => this.#probe(risky))]);
    clearTimeout(timer);
  }

  /** Not cached, because a file system that can hang may be mounted at any time. */
  #riskyPaths(): ReadonlySet<string> {
    const host = diskHost();
    if (!host.mounts.some(canHang)) return new Set();
    return new Set([...this.#recorded.keys()].filter((path) => riskyMountOf(path, host) !== undefined));
  }

  #probe(paths: ReadonlySet<string>): Promise<void> | undefined {
    if (paths.size === 0) return undefined;
    this.#probing ??= statPaths([...paths].map(absolute), diskHost()).then((statuses) => {
      for (const path of paths) {
        const status = statuses.get(absolute(path));
        if (status !== undefined && status.is !== "unknown") this.#probed.set(path, stampOfStatus(status));
      }
      this.#probing = undefined;
      this.#probedAtMs = performance.now();
    });
    return this.#probing;
  }
}

/** Makes a path absolute without resolving `..`, since the kernel follows symbolic links first. */
function absolute(path: string): string {
  return path.startsWith("/") ? path : `${process.cwd()}/${path}`;
}

export async function statPath(path: string): Promise<PathStatus> {
  const [status] = (await statPaths([absolute(path)], diskHost())).values();
  return status ?? { is: "unknown", why: "it was not probed" };
}

export function stampOfStatus(status: PathStatus): string {
  if (status.is === "unknown") return unknownStamp;
  if (status.is !== "present") return "absent";
  return `${status.inode} ${status.bytes} ${status.modifiedNs} ${status.changedNs} ${status.mode}`;
}
