import {
  type Action,
  type ActionOutcome,
  eitherPassed,
  type GuestId,
  holderRemainingMs,
  type LockedDisk,
  type StartAwaits,
  type StateVersion,
  usualShutdownMs,
  writesPollMs,
} from "@berth/claims";
import type { Hypervisor } from "@berth/drivers/hypervisor";
import type { Step } from "@berth/planner";
import { AgentError, reasonOf } from "@berth/runtime/agent-error";
import type { HostClock } from "@berth/runtime/clock/host-clock";
import { LoopBackpressure } from "@berth/runtime/process/loop-backpressure";
import type { FenceTarget } from "@berth/storage";
import { classifyDisk, DiskAccessError, diskHost } from "@berth/storage";
import { ActionLimiter, type LaneName, laneSlots } from "./action-limiter.ts";
import { withDeadline } from "./deadline.ts";
import type { ConnectionName } from "./host-hypervisors.ts";

export interface ActionResult {
  readonly outcome: ActionOutcome;
  /** Why the action failed. For a completed action, a remark on its effect. */
  readonly reason?: string;
  /** Whether an identical action was already in progress, so that both share one result. */
  readonly isRepeat?: boolean;
  readonly awaits?: StartAwaits;
  readonly lockedDisk?: LockedDisk;
  readonly writtenBytes?: number;
  /** `ticket` and `boots` are set for migrations only, and are passed on in the `act-done` event. */
  readonly ticket?: string;
  readonly boots?: true;
}

export interface ActionDependencies {
  readonly clock: HostClock;
  readonly hypervisorOf: (guest: GuestId, which: ConnectionName) => Promise<Hypervisor>;
  readonly retire: (guest: GuestId, which: ConnectionName) => void;
  /** Calls `start` once the guest's networks, disks and definition are ready. */
  readonly prepare: (guest: GuestId, required: StateVersion | undefined, start: () => Promise<void>) => Promise<void>;
  /** Awaited after a start, before the protocol learns of it and resumes the guest. */
  readonly onStarted?: (guest: GuestId) => Promise<void>;
  /** Runs `start` with the guest listed as the agent's own start, so that libvirt's hook permits it. */
  readonly ownStart: (guest: GuestId, start: () => Promise<void>) => Promise<void>;
  readonly refusesExecution: (guest: GuestId) => string | undefined;
  readonly stateOf: (guest: GuestId) => string | undefined;
  readonly shutdownTimeoutMs: (guest: GuestId) => number | undefined;
  /** Resolves with a description of how the host was fenced off from the guest's disks. */
  readonly fenceDisk: (target: FenceTarget, guest: GuestId) => Promise<string>;
  readonly laneSlots?: Readonly<Record<LaneName, number>>;
  /** How many guests may start at once while the CPUs are idle. @default the slots of the lane */
  readonly startsMax?: number;
  readonly loop?: Pick<LoopBackpressure, "whenResponsive">;
}

/** In ms. Afterwards the action is reported as failed and its connection is replaced. The protocol gives up at 60 s. */
const deadlines = { "start-paused": 55_000, resume: 5_000, suspend: 5_000, destroy: 30_000, "clear-autostart": 5_000 };

/** With more actions than this in progress, starts and resumes wait until the event loop is responsive. @default 4 */
const unpacedActionsMax = 4;

/** Share of the remaining lease that a resume may wait for the event loop. Some lease remains after twenty waits. */
const resumeShare = 1 / 8;

const liveTag = { tag: "live" } as const;

/** Each kind of action has its own concurrency limit, so a suspend or destroy never waits behind a start. */
export class ActionExecutor {
  readonly #deps: ActionDependencies;
  readonly #lanes: ActionLimiter;
  readonly #loop: Pick<LoopBackpressure, "whenResponsive">;
  readonly #inProgress = new Map<Action, number>();
  readonly #forcedStops = new Map<string, Promise<void>>();
  #starts = 0;

  constructor(deps: ActionDependencies) {
    this.#deps = deps;
    this.#lanes = new ActionLimiter(deps.laneSlots ?? laneSlots, deps.startsMax);
    this.#loop = deps.loop ?? new LoopBackpressure();
  }

  /** Actions that are running or queued, with the boot time at which each was requested. */
  get inProgress(): ReadonlyMap<Action, number> {
    return this.#inProgress;
  }

  /** Never rejects, and never completes synchronously. */
  async perform(action: Action): Promise<ActionResult> {
    this.#inProgress.set(action, this.#deps.clock.now().bootMs);
    const repeat = this.#forcedStops.has(forceKey(action)) && { isRepeat: true };
    try {
      if (action.kind === "fence-disk") return { outcome: "done", reason: await this.#fence(action) };
      await this.#runDeduplicated(action);
      return { outcome: "done", ...repeat };
    } catch (error) {
      const outcome = error instanceof ShutdownPending ? "done" : error instanceof TooLate ? "too-late" : "failed";
      const awaits = action.kind === "start-paused" ? awaitedBy(error) : undefined;
      const lockedDisk = awaits === "disk" ? lockedDiskOf(error) : undefined;
      const writtenBytes = error instanceof ShutdownPending ? error.writtenBytes : undefined;
      return {
        outcome,
        reason: reasonOf(error),
        ...repeat,
        ...(awaits && { awaits }),
        ...(lockedDisk && { lockedDisk }),
        ...(writtenBytes !== undefined && { writtenBytes }),
      };
    } finally {
      this.#inProgress.delete(action);
    }
  }

  #fence(action: Extract<Action, { kind: "fence-disk" }>): Promise<string> {
    return this.#lanes.run(laneOf(action), () =>
      this.#deps.fenceDisk({ host: action.host, inc: action.inc, needsPowerOff: action.needsPowerOff }, action.guest),
    );
  }

  /** The protocol repeats suspends and destroys every second, so one hung guest would otherwise fill all slots. */
  async #runDeduplicated(action: Action): Promise<void> {
    const run = () =>
      this.#lanes.run(laneOf(action), async () => {
        if (isPaced(action) && this.#inProgress.size > unpacedActionsMax)
          await this.#loop.whenResponsive(this.#backpressureTimeoutMs(action));
        return this.#execute(action);
      });
    if (action.kind !== "suspend" && action.kind !== "destroy") return run();
    const key = forceKey(action);
    const work = this.#forcedStops.get(key) ?? run();
    this.#forcedStops.set(key, work);
    try {
      await work;
    } finally {
      if (this.#forcedStops.get(key) === work) this.#forcedStops.delete(key);
    }
  }

  /**
   * Returns how long an action may wait for a responsive event loop. A resume uses only part of the remaining lease and
   * leaves the rest to those queued behind it. Otherwise a batch of resumes would all expire while waiting and be
   * requested again forever. A resume that has already expired throws.
   */
  #backpressureTimeoutMs(action: Action): number | undefined {
    if (action.kind !== "resume") return undefined;
    this.#requireUnexpired(action);
    return holderRemainingMs(action.notAfter, this.#deps.clock.now()) * resumeShare;
  }

  async #execute(action: Action): Promise<void> {
    const { guest } = action;
    const base = { domain: guest, reason: action.why, ...liveTag };
    switch (action.kind) {
      case "start-paused": {
        const rank = this.#starts++;
        return this.#runWithDeadline(action, "calm", (hypervisor) => this.#startPaused(action, hypervisor, rank));
      }
      case "resume": {
        const kind = this.#deps.stateOf(guest) === "pm-suspended" ? "wake-domain" : "resume-domain";
        return this.#runWithDeadline(action, "urgent", (hypervisor) => {
          return hypervisor.perform({ kind, ...base }, undefined, () => this.#requireUnexpired(action));
        });
      }
      case "suspend":
        return this.#runWithDeadline(action, "urgent", (hypervisor) =>
          hypervisor.perform({ kind: "suspend-domain", ...base }),
        );
      case "destroy":
        return this.#runWithDeadline(action, "final", (hypervisor) =>
          hypervisor.perform({ kind: "destroy-domain", ...base }),
        );
      case "shutdown":
        return this.#shutDown(action);
      case "clear-autostart": {
        const step: Step = { kind: "set-domain-autostart", autostart: false, ...base };
        return this.#runWithDeadline(action, "calm", (hypervisor) => hypervisor.perform(step));
      }
    }
  }

  /**
   * Starts a guest paused. A crashed guest is destroyed first, because libvirt may still hold its process. The start is
   * skipped if the action was already reported as failed, since the protocol may have reassigned the guest.
   */
  async #startPaused(
    action: Extract<Action, { kind: "start-paused" }>,
    hypervisor: Hypervisor,
    rank: number,
  ): Promise<void> {
    const base = { domain: action.guest, reason: action.why, ...liveTag };
    if (this.#deps.stateOf(action.guest) === "crashed") await hypervisor.perform({ kind: "destroy-domain", ...base });
    if (action.restores === true) await requireSave(action.guest, hypervisor);
    const step: Step = { kind: "start-domain", paused: true, discardSave: action.restores !== true, ...base };
    await this.#deps.prepare(action.guest, action.requires, () =>
      this.#lanes.launch(rank, () => {
        this.#requireInProgress(action);
        return this.#deps.ownStart(action.guest, () =>
          hypervisor.perform(step, undefined, () => this.#requireEntitled(action)),
        );
      }),
    );
    await this.#deps.onStarted?.(action.guest);
  }

  #requireInProgress(action: Action): void {
    if (!this.#inProgress.has(action)) throw new AgentError("ABORTED", "the action was already reported as failed");
  }

  #requireEntitled(action: Action): void {
    this.#requireInProgress(action);
    const refusal = this.#deps.refusesExecution(action.guest);
    if (refusal !== undefined) throw new TooLate("ABORTED", refusal);
  }

  /** Call immediately before the hypervisor call, since any earlier step may have been slow. */
  #requireUnexpired(action: Extract<Action, { kind: "resume" }>): void {
    this.#requireInProgress(action);
    if (eitherPassed(action.notAfter, this.#deps.clock.now())) {
      throw new TooLate("ABORTED", "the lease expires before the resume could begin");
    }
  }

  /**
   * Requests a shutdown and waits briefly for it. The protocol decides whether and when to force the guest off, since a
   * drain may have been canceled meanwhile. The wait holds no slot that other actions need.
   */
  async #shutDown(action: Action): Promise<void> {
    const hypervisor = await this.#deps.hypervisorOf(action.guest, "calm");
    const shutdownTimeoutMs = this.#deps.shutdownTimeoutMs(action.guest);
    const timeoutMs = Math.min(writesPollMs, (shutdownTimeoutMs ?? usualShutdownMs) / 6);
    const step: Step = {
      kind: "shutdown-domain",
      domain: action.guest,
      timeoutMs,
      askOnly: true,
      reason: action.why,
      ...liveTag,
    };
    try {
      await hypervisor.perform(step);
    } catch (error) {
      if (!(error instanceof AgentError && error.code === "ABORTED")) throw error;
      const writtenBytes = shutdownTimeoutMs === undefined ? await hypervisor.writtenBytes?.(action.guest) : undefined;
      throw new ShutdownPending(error.message, writtenBytes);
    }
  }

  async #runWithDeadline(
    action: Action & { readonly kind: keyof typeof deadlines },
    which: ConnectionName,
    work: (hypervisor: Hypervisor) => Promise<void>,
  ): Promise<void> {
    const { guest, kind } = action;
    const run = async () => work(await this.#deps.hypervisorOf(guest, which));
    const ms = deadlines[kind];
    const timeoutMessage = `the hypervisor did not respond for ${ms / 1000} s`;
    await withDeadline(run(), ms, timeoutMessage, () => this.#deps.retire(guest, which));
  }
}

/** After `virsh save` to a file that libvirt does not track, a start would boot the guest and invalidate that file. */
async function requireSave(guest: GuestId, hypervisor: Hypervisor): Promise<void> {
  const { domains } = await hypervisor.observe();
  if (domains.find(({ name }) => name === guest)?.managedSave !== true)
    throw new SavedManually("OPERATION_INVALID", "its memory was saved to a file manually");
}

/** Matches the errors of QEMU, virtlockd and sanlock when another process holds a disk's lock. */
const lockErrorPattern =
  /Failed to get .*lock|another process using the image|Failed to acquire lock|Lockspace .*held|resource busy/i;

function awaitedBy(error: unknown): StartAwaits | undefined {
  if (error instanceof SavedManually) return "memory";
  // A storage tool's error may match the same pattern.
  if (error instanceof DiskAccessError) return undefined;
  return lockErrorPattern.test(reasonOf(error)) ? "disk" : undefined;
}

function lockedDiskOf(error: unknown): LockedDisk | undefined {
  const [, path] = /another process using the image \[(.+)\]\?/.exec(reasonOf(error)) ?? [];
  if (path === undefined) return undefined;
  return {
    path,
    isLeased: classifyDisk({ type: "file", place: path, servers: [] }, diskHost()).backend.name === "nfs4",
  };
}

/** The guest's memory was saved manually, so only an operator can restore it. */
class SavedManually extends AgentError {}

class ShutdownPending extends AgentError {
  readonly writtenBytes: number | undefined;

  constructor(message: string, writtenBytes: number | undefined) {
    super("ABORTED", message);
    this.writtenBytes = writtenBytes;
  }
}

/** The start or resume was never issued. Unlike a failed one, it cannot take effect later. */
class TooLate extends AgentError {}

function forceKey({ kind, guest }: Action): string {
  return `${kind} ${guest}`;
}

/** Actions that add load may wait; those that stop guests must not. */
function isPaced({ kind }: Action): boolean {
  return kind === "start-paused" || kind === "resume";
}

function laneOf(action: Action): LaneName {
  switch (action.kind) {
    case "start-paused":
      return "starts";
    case "resume":
      return "resumes";
    case "suspend":
      return "suspends";
    case "destroy":
      return "destroys";
    case "move":
    case "cancel-move":
    case "shutdown":
      return "shutdowns";
    case "clear-autostart":
      return "definitions";
    case "fence-disk":
      return "fences";
  }
}
