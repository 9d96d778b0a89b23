import {
  type Action,
  type ActionOutcome,
  eitherPassed,
  type GuestId,
  type HostId,
  holderRemainingMs,
  type LockedDisk,
  type StartAwaits,
  type StateVersion,
} from "@berth/claims";
import type { Hypervisor } from "@berth/drivers/hypervisor";
import type { Step } from "@berth/planner";
import { AgentError, reasonOf } from "@berth/runtime/agent-error";
import type { HostClock } from "@berth/runtime/clock/host-clock";
import { LoopBackpressure } from "@berth/runtime/process/loop-backpressure";
import { classifyDisk, DiskAccessError, diskHost } from "@berth/storage";
import { ActionLimiter, type LaneName, lanePlaces } from "./action-limiter.ts";
import { withDeadline } from "./deadline.ts";
import type { ConnectionName } from "./host-hypervisors.ts";

export interface ActionResult {
  readonly outcome: ActionOutcome;
  /** Why not; of an act that is done, what of it is still to be seen. */
  readonly reason?: string;
  /** Another order for the same was under way already, and its end is told as the end of both. */
  readonly isRepeat?: boolean;
  readonly awaits?: StartAwaits;
  readonly lockedDisk?: LockedDisk;
  /** Of a move, as the event `act-done` has them. */
  readonly ticket?: string;
  readonly boots?: true;
}

export interface ActDependencies {
  readonly clock: HostClock;
  readonly hypervisorOf: (guest: GuestId, which: ConnectionName) => Promise<Hypervisor>;
  readonly retire: (guest: GuestId, which: ConnectionName) => void;
  /** Calls `start` once the guest's networks, disks and definition are there. */
  readonly prepare: (guest: GuestId, required: StateVersion | undefined, start: () => Promise<void>) => Promise<void>;
  /** Awaited after a start, before the protocol learns of it and resumes the guest. */
  readonly onStarted?: (guest: GuestId) => Promise<void>;
  /** Lets libvirt's hook know, while `start` is under way, that it is the agent's own. */
  readonly ownStart: (guest: GuestId, start: () => Promise<void>) => Promise<void>;
  /** The state in which the guest was seen last, where it matters how one begins. */
  readonly stateOf: (guest: GuestId) => string | undefined;
  readonly shutdownTimeoutMs: number;
  /** Keeps a host from the disks of a guest, and says how or why it cannot. */
  readonly fenceDisk: (target: { readonly host: HostId; readonly inc: number }, guest: GuestId) => Promise<string>;
  /** @default those for libvirt */
  readonly lanePlaces?: Readonly<Record<LaneName, number>>;
  /** @default this process's own */
  readonly loop?: Pick<LoopBackpressure, "whenResponsive">;
}

/** After this long an act is told as failed and its connection given up. The protocol gives up at 60 s. */
const deadlines = { "start-paused": 55_000, resume: 5_000, suspend: 5_000, destroy: 30_000, "clear-autostart": 5_000 };

/** With more acts than these under way, starts and resumes wait for a calm loop; fewer never wait. @default 4 */
const fewActs = 4;

/** How much of what is left of its lease a resume waits for a calm loop. @default an eighth: twenty in a row leave the last one some of it */
const resumeShare = 1 / 8;

/** A guest that was asked to shut down is waited for so long at most, then the protocol asks again. @default 10 s, as the protocol does */
const askedMaxMs = 10_000;

const why = { tag: "live" } as const;

/**
 * Carries out the protocol's acts. Acts of different guests run side by side, and force never waits behind a start: each
 * kind has its own few places.
 */
export class ActionExecutor {
  readonly #deps: ActDependencies;
  readonly #lanes: ActionLimiter;
  readonly #loop: Pick<LoopBackpressure, "whenResponsive">;
  readonly #underWay = new Map<Action, number>();
  readonly #forces = new Map<string, Promise<void>>();

  constructor(deps: ActDependencies) {
    this.#deps = deps;
    this.#lanes = new ActionLimiter(deps.lanePlaces ?? lanePlaces);
    this.#loop = deps.loop ?? new LoopBackpressure();
  }

  /** Acts that have begun or wait for a place, with the boot time at which they were ordered. */
  get underWay(): ReadonlyMap<Action, number> {
    return this.#underWay;
  }

  /** Never rejects, and never answers in the turn in which it was called. */
  async perform(act: Action): Promise<ActionResult> {
    this.#underWay.set(act, this.#deps.clock.now().bootMs);
    const repeat = this.#forces.has(forceKey(act)) && { isRepeat: true };
    try {
      if (act.kind === "fence-disk") return { outcome: "done", reason: await this.#fence(act) };
      await this.#once(act);
      return { outcome: "done", ...repeat };
    } catch (error) {
      const outcome = error instanceof NotYet ? "done" : error instanceof TooLate ? "too-late" : "failed";
      const awaits = act.kind === "start-paused" ? awaitedBy(error) : undefined;
      const lockedDisk = awaits === "disk" ? lockedDiskOf(error) : undefined;
      return {
        outcome,
        reason: reasonOf(error),
        ...repeat,
        ...(awaits && { awaits }),
        ...(lockedDisk && { lockedDisk }),
      };
    } finally {
      this.#underWay.delete(act);
    }
  }

  #fence(act: Extract<Action, { kind: "fence-disk" }>): Promise<string> {
    return this.#lanes.run(laneOf(act), () => this.#deps.fenceDisk({ host: act.host, inc: act.inc }, act.guest));
  }

  /**
   * The protocol repeats force every second until it sees its effect. A guest that does not answer would so fill all places;
   * what is under way for it already is the answer to the next one too.
   */
  async #once(act: Action): Promise<void> {
    const run = () =>
      this.#lanes.run(laneOf(act), async () => {
        if (isPaced(act) && this.#underWay.size > fewActs) await this.#loop.whenResponsive(this.#patienceMs(act));
        return this.#carryOut(act);
      });
    if (act.kind !== "suspend" && act.kind !== "destroy") return run();
    const key = forceKey(act);
    const work = this.#forces.get(key) ?? run();
    this.#forces.set(key, work);
    try {
      await work;
    } finally {
      if (this.#forces.get(key) === work) this.#forces.delete(key);
    }
  }

  /**
   * A resume waits for a calm loop within its lease, and leaves most of it to those behind it: else all that were ordered together
   * would be too late by the time that the loop is calm, and be ordered anew, for ever. One that is too late already does not wait.
   */
  #patienceMs(act: Action): number | undefined {
    if (act.kind !== "resume") return undefined;
    this.#requireTime(act);
    return holderRemainingMs(act.notAfter, this.#deps.clock.now()) * resumeShare;
  }

  async #carryOut(act: Action): Promise<void> {
    const { guest } = act;
    const base = { domain: guest, reason: act.why, ...why };
    switch (act.kind) {
      case "start-paused":
        return this.#within(act, "calm", (hypervisor) => this.#startPaused(act, hypervisor));
      case "resume": {
        const kind = this.#deps.stateOf(guest) === "pm-suspended" ? "wake-domain" : "resume-domain";
        return this.#within(act, "urgent", (hypervisor) => {
          return hypervisor.perform({ kind, ...base }, undefined, () => this.#requireTime(act));
        });
      }
      case "suspend":
        return this.#within(act, "urgent", (hypervisor) => hypervisor.perform({ kind: "suspend-domain", ...base }));
      case "destroy":
        return this.#within(act, "final", (hypervisor) => hypervisor.perform({ kind: "destroy-domain", ...base }));
      case "shutdown":
        return this.#shutDown(act);
      case "clear-autostart": {
        const step: Step = { kind: "set-domain-autostart", autostart: false, ...base };
        return this.#within(act, "calm", (hypervisor) => hypervisor.perform(step));
      }
    }
  }

  /**
   * What is left of a guest that crashed goes first: libvirt may still hold its process. Once told as failed it is not begun any
   * more: the protocol may have given the guest away meanwhile.
   */
  async #startPaused(act: Extract<Action, { kind: "start-paused" }>, hypervisor: Hypervisor): Promise<void> {
    const base = { domain: act.guest, reason: act.why, ...why };
    if (this.#deps.stateOf(act.guest) === "crashed") await hypervisor.perform({ kind: "destroy-domain", ...base });
    if (act.restores === true) await requireSave(act.guest, hypervisor);
    const step: Step = { kind: "start-domain", paused: true, discardSave: act.restores !== true, ...base };
    await this.#deps.prepare(act.guest, act.requires, () => {
      this.#requireHeard(act);
      return this.#deps.ownStart(act.guest, () => hypervisor.perform(step));
    });
    await this.#deps.onStarted?.(act.guest);
  }

  #requireHeard(act: Action): void {
    if (!this.#underWay.has(act)) throw new AgentError("ABORTED", "it was already reported as failed");
  }

  /** Looked at right before the call that resumes: whatever came before it may have taken too long. */
  #requireTime(act: Extract<Action, { kind: "resume" }>): void {
    this.#requireHeard(act);
    if (eitherPassed(act.notAfter, this.#deps.clock.now())) {
      throw new TooLate("ABORTED", "the lease expires before the resume could begin");
    }
  }

  /**
   * Asks, and waits a while to see whether the guest goes. When it is time for force, and whether the guest is still to go by then, the
   * protocol decides: a drain may have been taken back meanwhile. The wait holds no place that others need.
   */
  async #shutDown(act: Action): Promise<void> {
    const hypervisor = await this.#deps.hypervisorOf(act.guest, "calm");
    const timeoutMs = Math.min(askedMaxMs, this.#deps.shutdownTimeoutMs / 6);
    const step: Step = {
      kind: "shutdown-domain",
      domain: act.guest,
      timeoutMs,
      askOnly: true,
      reason: act.why,
      ...why,
    };
    try {
      await hypervisor.perform(step);
    } catch (error) {
      if (error instanceof AgentError && error.code === "ABORTED") throw new NotYet("ABORTED", error.message);
      throw error;
    }
  }

  async #within(
    act: Action & { readonly kind: keyof typeof deadlines },
    which: ConnectionName,
    work: (hypervisor: Hypervisor) => Promise<void>,
  ): Promise<void> {
    const { guest, kind } = act;
    const run = async () => work(await this.#deps.hypervisorOf(guest, which));
    const ms = deadlines[kind];
    const late = `the hypervisor did not respond for ${ms / 1000} s`;
    try {
      await withDeadline(run(), ms, late);
    } catch (error) {
      if (error instanceof AgentError && error.message === late) this.#deps.retire(guest, which);
      throw error;
    }
  }
}

/** Saved by `virsh save` to a file that libvirt does not know: a start would boot the guest, and make that file worthless. */
async function requireSave(guest: GuestId, hypervisor: Hypervisor): Promise<void> {
  const { domains } = await hypervisor.observe();
  if (domains.find(({ name }) => name === guest)?.managedSave !== true)
    throw new SavedByHand("OPERATION_INVALID", "its memory was saved to a file manually");
}

/** What QEMU, virtlockd and sanlock say where another process has the lock of a disk. */
const lockWords =
  /Failed to get .*lock|another process using the image|Failed to acquire lock|Lockspace .*held|resource busy/i;

function awaitedBy(error: unknown): StartAwaits | undefined {
  if (error instanceof SavedByHand) return "memory";
  // A storage tool may use the same words.
  if (error instanceof DiskAccessError) return undefined;
  return lockWords.test(reasonOf(error)) ? "disk" : undefined;
}

function lockedDiskOf(error: unknown): LockedDisk | undefined {
  const [, path] = /another process using the image \[(.+)\]\?/.exec(reasonOf(error)) ?? [];
  if (path === undefined) return undefined;
  return {
    path,
    isLeased: classifyDisk({ type: "file", place: path, servers: [] }, diskHost()).backend.name === "nfs4",
  };
}

/** Only an operator can give the guest its memory back. */
class SavedByHand extends AgentError {}

/** A guest was asked to shut down, and has not yet. */
class NotYet extends AgentError {}

/** A resume that was not begun, as opposed to one that may land yet. */
class TooLate extends AgentError {}

function forceKey({ kind, guest }: Action): string {
  return `${kind} ${guest}`;
}

/** What adds to the work of this host may wait; what takes guests off it may not. */
function isPaced({ kind }: Action): boolean {
  return kind === "start-paused" || kind === "resume";
}

function laneOf(act: Action): LaneName {
  switch (act.kind) {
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
