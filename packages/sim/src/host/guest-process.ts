/** A guest's hypervisor process. It executes while it is not paused and its host is running. */
export interface GuestProcess {
  /** An operator has started it while no policy promised its name. */
  isRestored?: true;
  readonly guest: string;
  /** Pids restart at every boot and are reused, so only the pid together with `startTicks` identifies a process. */
  readonly pid: number;
  readonly startTicks: number;
  /** Start time in true time. The simulated hosts' wall clocks are accurate. */
  readonly startedAtMs: number;
  paused: boolean;
  /** The main loop is stuck in the kernel, so suspend, resume and SIGKILL fail. Only a host reset ends the process. */
  unkillable: boolean;
  /** Whether SIGSTOP has taken effect. A frozen process does not execute or respond to calls, and keeps its locks. */
  isFrozen?: boolean;
  missedFreeze?: boolean;
  /** An operator started or resumed it with virsh. Cleared when the agent next starts, resumes or suspends it. */
  isManual: boolean;
  /** Whether the last resume was requested before the host was suspended, and took effect when the host woke. */
  resumedAtWake: boolean;
  /** Whether an operator started this process with virsh. Never cleared. */
  readonly startedManually: boolean;
  /** The process was killed while a thread is blocked on storage. It no longer executes, but still exists. */
  isDying: boolean;
  /** Whether an operator suspended the running process with virsh, and it has not been resumed since. */
  pausedManually: boolean;
  /** The process whose saved or migrated memory this process continues from. */
  readonly restoredFrom: GuestProcess | undefined;
  /** Whether the process is the source or destination of a live migration in progress. */
  isMoving: boolean;
  executions: number;
  /** For the destination of a migration: the source's `executions` when the last of its memory was sent. */
  copiedAfter?: number;
  /** True time since which every resume has failed to reacquire the disk. Undefined after a successful resume. */
  refusedSinceMs?: number | undefined;
  hasCrashed?: true;
}

export type EndedBy = "destroy" | "kill" | "power" | "shutdown" | "save" | "move" | "crash";
