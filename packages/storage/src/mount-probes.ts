import { execFile } from "node:child_process";

export type MountResponse = "responds" | "waits" | "unknown";

/** A mount that has not responded for this long counts as hanging. */
const hangAfterMs = 300;
/** Maximum age of a response that still counts as current. */
const freshMs = 1_500;

interface Probe {
  startedMs: number | undefined;
  respondedMs: number;
}

/** Checks without blocking, in one child process per mount. It uses statfs(2), which is never served from a cache. */
export class MountProbes {
  readonly #probes = new Map<string, Probe>();

  /** Starts a probe unless one is running, and returns the earlier probes' result. An error counts as a response. */
  ask(mount: string, path: string): MountResponse {
    const nowMs = performance.now();
    const probe = this.#probes.get(mount) ?? { startedMs: undefined, respondedMs: Number.NEGATIVE_INFINITY };
    this.#probes.set(mount, probe);
    if (probe.startedMs === undefined) {
      probe.startedMs = nowMs;
      execFile("stat", ["-f", "--", path], () => {
        probe.startedMs = undefined;
        probe.respondedMs = performance.now();
      });
    }
    if (nowMs - probe.startedMs >= hangAfterMs) return "waits";
    return nowMs - probe.respondedMs < freshMs ? "responds" : "unknown";
  }
}
