import type { HostId } from "@berth/claims";
import { AgentError, reasonOf } from "@berth/runtime/agent-error";
import type { FenceDevice } from "@berth/runtime/config/fencing";
import type { FenceLevel } from "./coverage.ts";
import { runFenceAgent } from "./fence-agent.ts";

export interface FenceTarget {
  readonly host: HostId;
  readonly inc: number;
  /** The host may still execute the guest, so only switching it off counts. */
  readonly needsPowerOff?: true | undefined;
}

export interface FenceRequest extends FenceTarget {
  /** Deadline on the `performance.now()` clock. */
  readonly deadlineMs: number;
  /**
   * Called immediately before each level. Returns false once the host's writes can no longer arrive.
   * @throws if this host lacks the guest's claim
   */
  readonly isNeeded: (level: FenceLevel) => boolean;
}

/** Runs fence levels for all guests of this host, so that guests of one failed host share each action. */
export class Fencer {
  readonly #onPoweredOff: (target: FenceTarget, devices: FenceLevel) => void;
  readonly #running = new Map<string, Promise<unknown>>();

  constructor(onPoweredOff: (target: FenceTarget, devices: FenceLevel) => void) {
    this.#onPoweredOff = onPoweredOff;
  }

  /**
   * @returns the first level that succeeded, or an empty level if fencing was no longer needed
   * @throws AgentError with each level's error
   */
  async fence(levels: readonly FenceLevel[], request: FenceRequest): Promise<FenceLevel> {
    const failures: string[] = [];
    const switchedOff = new Set<FenceDevice>();
    for (const [index, level] of levels.entries()) {
      if (!request.isNeeded(level)) return [];
      // Each remaining level gets an equal share of the time, so that a hanging device cannot starve its fallback.
      const timeoutMs = Math.ceil((request.deadlineMs - performance.now()) / (levels.length - index) / 1_000) * 1_000;
      if (timeoutMs <= 0) throw new AgentError("OPERATION_FAILED", "no time was left for all of its disks");
      const results = await Promise.allSettled(level.map((device) => this.#off(device, request, timeoutMs)));
      const done = level.filter(({ cuts }, at) => cuts === "power" && results[at]?.status === "fulfilled");
      for (const device of done) switchedOff.add(device);
      const errors = results.flatMap((result) => (result.status === "rejected" ? [reasonOf(result.reason)] : []));
      failures.push(...errors);
      if (errors.length > 0) continue;
      if (done.length > 0) this.#onPoweredOff({ host: request.host, inc: request.inc }, [...switchedOff]);
      return level;
    }
    const left = switchedOff.size === 0 ? [] : [`left off: ${[...switchedOff].map(({ name }) => name).join(", ")}`];
    throw new AgentError("OPERATION_FAILED", [...failures, ...left].join("; "));
  }

  #off(device: FenceDevice, { host, inc }: FenceTarget, timeoutMs: number): Promise<unknown> {
    const key = `${device.name} ${host} ${inc}`;
    const run =
      this.#running.get(key) ?? runFenceAgent(device, host, "off", timeoutMs).finally(() => this.#running.delete(key));
    this.#running.set(key, run);
    return run;
  }
}
