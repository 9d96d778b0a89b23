/**
 * The files of `deploy/feed-watchdog.sh` (docs/internals/formats.md). They are plain text, because a shell reads them.
 */
import { rmSync } from "node:fs";
import { join } from "node:path";
import type { ExtendedLease, FeedPermit, StopVerdict } from "@berth/claims";
import { writeFileAtomically } from "@berth/runtime/state/atomic-file";
import { readOrUndefined } from "@berth/runtime/state/read-text";

const version = 1;

export interface DeviceSet {
  /** The first is the configured one. */
  readonly devices: readonly { readonly path: string; readonly canBeDisarmed: boolean }[];
  /** The longest time from a feed to the reset; undefined if nothing shows that a device will reset the host. */
  readonly timeoutMs?: number;
  /** What the operator should correct. */
  readonly problem?: string;
}

export interface FeederState {
  readonly atMs: number;
  readonly timeoutMs: number;
  /** `idle`: nothing is listed. `stopped`: the host is about to reset. `failed`: the first device cannot be fed. */
  readonly state: "idle" | "fed" | "stopped" | "failed";
  /** The indices of the devices that cannot be fed. */
  readonly failed: readonly number[];
}

export function withdrawVerdict(runDir: string): void {
  rmSync(join(runDir, "watchdog-verdict"), { force: true });
}

export class FeederFiles {
  readonly #runDir: string;
  readonly #bootId: string;
  readonly #written = new Map<string, string>();

  constructor(runDir: string, bootId: string) {
    this.#runDir = runDir;
    this.#bootId = bootId;
  }

  writePermit({ leaseEndMs, allowedMs, hasGuests }: FeedPermit): void {
    this.#write("permit", [leaseEndMs, allowedMs, Number(hasGuests)]);
  }

  writeExtension({ deadline }: ExtendedLease): void {
    this.#write("extension", [deadline.bootMs]);
  }

  writeVerdict({ coversMs, untilMs }: StopVerdict = { coversMs: 0, untilMs: 0 }): void {
    this.#write("verdict", [coversMs, Math.min(untilMs, Number.MAX_SAFE_INTEGER)]);
  }

  writeDevices({ devices, timeoutMs = 0 }: DeviceSet): void {
    const lines = devices.map(({ path, canBeDisarmed }) => `${canBeDisarmed ? 0 : 1} ${path}\n`);
    this.#write("devices", [process.pid, timeoutMs], lines.join(""));
  }

  readState(): FeederState | undefined {
    const line = readOrUndefined(join(this.#runDir, "watchdog-state")) ?? "";
    const [, bootId, atMs, timeoutMs, state, failed = ""] =
      /^1 (\S+) (\d+) (\d+) (idle|fed|stopped|failed)([\d ]*)\n/.exec(line) ?? [];
    if (bootId !== this.#bootId) return undefined;
    const indices = failed.match(/\d+/g)?.map(Number) ?? [];
    return { atMs: Number(atMs), timeoutMs: Number(timeoutMs), state: state as FeederState["state"], failed: indices };
  }

  /** Two processes may write one file, as a standby and the next agent do, so each has its own draft. */
  #write(name: string, numbers: readonly number[], rest = ""): void {
    const text = `${version} ${this.#bootId} ${numbers.map(Math.floor).join(" ")}\n${rest}`;
    if (this.#written.get(name) === text) return;
    const path = join(this.#runDir, `watchdog-${name}`);
    writeFileAtomically(path, text, { sync: "none", createDirectory: false, draft: `${path}.${process.pid}` });
    this.#written.set(name, text);
  }
}
