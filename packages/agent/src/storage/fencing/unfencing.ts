import type { GuestId } from "@berth/claims";
import { AgentError, reasonOf } from "@berth/runtime/agent-error";
import type { FenceDevice, FencingConfig } from "@berth/runtime/config/fencing";
import { DiskAccessError, type FenceLevel, fenceStatus, runFenceAgent } from "@berth/storage";
import type { HostContext } from "../../core/host-context.ts";

type Dependencies = Pick<HostContext, "home" | "eventLog" | "ownership">;

const agentTimeoutMs = 20_000;
const retryMs = 10_000;
/** How long a verification stays valid, so that a mass start queries each device once. */
const verifiedForMs = 5_000;

/**
 * Admits this host to storage behind SAN fences (`action=on`), once per incarnation. Unfencing requires a lease, which
 * a fenced host gets only after all its former guests are gone.
 */
export class Unfencing {
  /** Guests frozen by the dead-man. One that is no longer owned blocks unfencing: its writes may still be queued. */
  frozen: readonly GuestId[] = [];
  readonly #deps: Dependencies;
  readonly #devices: FenceLevel;
  readonly #admitted = new Map<FenceDevice, { readonly inc: number; readonly atMs: number }>();
  readonly #running = new Map<FenceDevice, Promise<void>>();
  readonly #failures = new Set<FenceDevice>();
  #nextTryMs = 0;

  constructor({ devices }: FencingConfig, dependencies: Dependencies) {
    const { self, hypervisor } = dependencies.home;
    this.#deps = dependencies;
    this.#devices = devices.filter(({ cuts, hosts }) => hypervisor && cuts === "san" && Object.hasOwn(hosts, self));
  }

  tick(): void {
    if (this.#devices.length > 0 && performance.now() >= this.#nextTryMs) void this.settled();
  }

  /** Unfences this host at every device that has not yet admitted this incarnation. Never rejects. */
  async settled(): Promise<void> {
    const { inc, leaseRemainingMs } = this.#deps.ownership.standing();
    const due = this.#devices.filter((device) => this.#admitted.get(device)?.inc !== inc);
    if (leaseRemainingMs > 0) await Promise.allSettled(due.map((device) => this.#admit(device)));
  }

  /** A peer's fence may have raced with this host's return, so a start verifies first. @throws AgentError */
  async verify(devices: FenceLevel): Promise<void> {
    const { inc } = this.#deps.ownership.standing();
    const isFresh = (device: FenceDevice) => {
      const last = this.#admitted.get(device);
      return last?.inc === inc && performance.now() - last.atMs < verifiedForMs;
    };
    await Promise.all(devices.filter((device) => !isFresh(device)).map((device) => this.#admit(device)));
  }

  /** Counts devices that have just fenced a peer for this host as verified, which saves the failover a call. */
  onUsed(devices: FenceLevel): void {
    for (const device of devices) {
      const last = this.#admitted.get(device);
      if (last !== undefined) this.#admitted.set(device, { ...last, atMs: performance.now() });
    }
  }

  #admit(device: FenceDevice): Promise<void> {
    const run = this.#running.get(device) ?? this.#switchOn(device).finally(() => this.#running.delete(device));
    this.#running.set(device, run);
    return run;
  }

  async #switchOn(device: FenceDevice): Promise<void> {
    const { home, ownership, eventLog } = this.#deps;
    const { inc } = ownership.standing();
    try {
      const isKnown = this.#admitted.get(device)?.inc === inc;
      if (!isKnown || (await fenceStatus(device, home.self, agentTimeoutMs)) === "off") {
        if (ownership.standing().leaseRemainingMs <= 0) throw new AgentError("ABORTED", "this host has no lease");
        const unowned = this.frozen.find((guest) => !ownership.owns(guest));
        if (unowned !== undefined) throw new AgentError("REFUSED", `the frozen copy of ${unowned} has not gone yet`);
        await runFenceAgent(device, home.self, "on", agentTimeoutMs);
        eventLog.write({
          level: "info",
          code: "HOST_UNFENCED",
          text: `${device.name} admits this host to its storage`,
        });
      }
      this.#admitted.set(device, { inc, atMs: performance.now() });
      this.#failures.delete(device);
    } catch (error) {
      const text = `this host is not admitted to its storage: ${reasonOf(error)}`;
      if (!this.#failures.has(device)) eventLog.write({ level: "alarm", code: "HOST_UNFENCE_FAILED", text });
      this.#failures.add(device);
      this.#nextTryMs = performance.now() + retryMs;
      throw new DiskAccessError("OPERATION_FAILED", text);
    }
  }
}
