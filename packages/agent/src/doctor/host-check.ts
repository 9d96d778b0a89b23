import type { AgentConfig } from "@berth/runtime/config/agent-config";
import type { BerthConfig } from "@berth/runtime/config/berth-config";

/** `error`: Berth or one of its guarantees does not work. `warning`: Berth is less safe or slower than it could be. */
export type Health = "ok" | "warning" | "error";

export interface CheckResult {
  readonly health: Health;
  readonly text: string;
  /** Set if one check reports on several parts of the host. @default the name of the check */
  readonly part?: string;
  readonly remedy?: string;
}

export interface CheckedHost {
  readonly config: BerthConfig;
  readonly agent: AgentConfig;
  readonly hostname: string;
  readonly isMember: boolean;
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
