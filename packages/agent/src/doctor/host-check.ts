/** What one look at a part of this host comes to. */
import type { AgentConfig } from "@berth/runtime/config/agent-config";
import type { BerthConfig } from "@berth/runtime/config/berth-config";

/** `error`: Berth, or its promise, does not work like this. `warning`: it works, and something is weaker or slower than it could be. */
export type Health = "ok" | "warning" | "error";

/** One finding, in words. */
export interface CheckResult {
  readonly health: Health;
  readonly text: string;
  /** Where one look tells of several parts. @default the name of the check */
  readonly part?: string;
  /** What to do about it, for all that is not well. */
  readonly remedy?: string;
}

/** What the checks look at. */
export interface CheckedHost {
  readonly config: BerthConfig;
  readonly agent: AgentConfig;
  readonly hostname: string;
  /** Whether it belongs to a fleet. */
  readonly isMember: boolean;
  /** What its fleet calls it. */
  readonly memberName?: string | undefined;
  readonly hypervisorMembers?: readonly string[] | undefined;
  readonly peerCount?: number | undefined;
  readonly isWitness?: boolean;
  /** Folder that has the host's files, for one that is looked at from outside. @default "": this host */
  readonly root: string;
}

/** One row of the table: a part of the host, and how it is looked at. Rejects for nothing but a bug. */
export interface HostCheck {
  readonly name: string;
  /** A witness does without it. */
  readonly forGuests?: true;
  readonly look: (host: CheckedHost) => Promise<readonly CheckResult[]>;
}

/** The part is as it should be. */
export function ok(text: string): readonly CheckResult[] {
  return [{ health: "ok", text }];
}

/** It works, and there is something to know. */
export function warning(text: string, remedy: string): readonly CheckResult[] {
  return [{ health: "warning", text, remedy }];
}

/** It does not work, or the promise does not hold. */
export function failure(text: string, remedy: string): readonly CheckResult[] {
  return [{ health: "error", text, remedy }];
}
