/** Types and result helpers for doctor's checks. */
import type { AgentConfig } from "@berth/runtime/config/agent-config";
import type { BerthConfig } from "@berth/runtime/config/berth-config";

/**
 * `error`: Berth does not work, or one of its guarantees does not hold. `warning`: Berth works, but is less safe or
 * slower than it could be.
 */
export type Health = "ok" | "warning" | "error";

export interface CheckResult {
  readonly health: Health;
  readonly text: string;
  /** Set if one check reports on several parts of the host. @default the name of the check */
  readonly part?: string;
  /** What to do about a warning or error. */
  readonly remedy?: string;
}

/** The host under examination. */
export interface CheckedHost {
  readonly config: BerthConfig;
  readonly agent: AgentConfig;
  readonly hostname: string;
  /** Whether the host belongs to a fleet. */
  readonly isMember: boolean;
  /** The host's name in its fleet. */
  readonly memberName?: string | undefined;
  readonly hypervisorMembers?: readonly string[] | undefined;
  readonly peerCount?: number | undefined;
  readonly isWitness?: boolean;
  /** Root directory of the host's files, for examining a host from outside. Empty for the local host. */
  readonly root: string;
}

/** The check of one part of the host. `run` rejects only on a bug. */
export interface HostCheck {
  readonly name: string;
  /** Set if the check applies only to hosts that run guests; a witness skips it. */
  readonly forGuests?: true;
  readonly run: (host: CheckedHost) => Promise<readonly CheckResult[]>;
}

export function ok(text: string): readonly CheckResult[] {
  return [{ health: "ok", text }];
}

export function warning(text: string, remedy: string): readonly CheckResult[] {
  return [{ health: "warning", text, remedy }];
}

export function failure(text: string, remedy: string): readonly CheckResult[] {
  return [{ health: "error", text, remedy }];
}
