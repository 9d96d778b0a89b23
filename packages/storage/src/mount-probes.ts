import { execFile } from "node:child_process";

export type MountResponse = "responds" | "waits" | "unknown";

/** A mount that has not answered for this long counts as hanging. */
const patienceMs = 300;
/** An older answer says nothing about the present. */
const freshMs = 1_500;

interface Probe {
  startedMs: number | undefined;
  answeredMs: number;
}

/** Asks whether mounts respond, without waiting: from a child process, one per mount. statfs(2) is never answered from a cache. */
export class MountProbes {
  readonly #probes = new Map<string, Probe>();

  /** Starts the next probe and returns what the earlier ones found. An error is a response too. */
  ask(mount: string, path: string): MountResponse {
    const nowMs = performance.now();
    const probe = this.#probes.get(mount) ?? { startedMs: undefined, answeredMs: Number.NEGATIVE_INFINITY };
    this.#probes.set(mount, probe);
    if (probe.startedMs === undefined) {
      probe.startedMs = nowMs;
      execFile("stat", ["-f", "--", path], () => {
        probe.startedMs = undefined;
        probe.answeredMs = performance.now();
      });
    }
    if (nowMs - probe.startedMs >= patienceMs) return "waits";
    return nowMs - probe.answeredMs < freshMs ? "responds" : "unknown";
  }
}
