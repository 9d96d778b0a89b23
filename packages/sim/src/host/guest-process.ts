/** One hypervisor process. It executes when it is not paused and its host runs. */
export interface GuestProcess {
  readonly guest: string;
  /** Small numbers that begin again at every boot: a pid is reused, a pid with its start time is not. */
  readonly pid: number;
  readonly startTicks: number;
  /** True time; the simulated hosts' wall clocks are right. */
  readonly startedAtMs: number;
  paused: boolean;
  /** Its main loop is stuck in the kernel: no suspend, no resume, no SIGKILL. Only a host reset ends it. */
  unkillable: boolean;
  /** SIGSTOP has taken effect: it executes nothing, answers no call and keeps its locks. */
  isFrozen?: boolean;
  /** The last SIGSTOP took no effect. */
  missedFreeze?: boolean;
  /** An operator with virsh started or resumed it; cleared when the agent next starts, resumes or suspends it. */
  byHand: boolean;
  /** The resume under which it executes was ordered before its host slept, and landed when the host woke. */
  resumedAtWake: boolean;
  /** An operator with virsh started this very process; never cleared. */
  readonly handMade: boolean;
  /** It was killed, and a thread of it waits in the kernel for the storage: it executes no more and is not gone. */
  isDying: boolean;
  /** An operator with virsh suspended it while it ran, and it was not resumed since. */
  pausedByHand: boolean;
  /** It went on from the memory that this one had left in a file, or sent. */
  readonly restoredFrom: GuestProcess | undefined;
  /** A live move of it is under way, from here or to here. */
  isMoving: boolean;
  /** How often it began to execute. */
  executions: number;
  /** Of a copy that came by a move: that count of its source when the last of its memory was sent. */
  copiedAfter?: number;
  /** True time since which it could not have its disk again, however often it was to go on; undefined while it can. */
  refusedSinceMs?: number | undefined;
}

/** What ended a process: libvirt, a SIGKILL, the power, the guest itself, asked or not, a move, or a person who saved its memory to a file. */
export type EndedBy = "destroy" | "kill" | "power" | "shutdown" | "save" | "move" | "crash";
