import type { SandboxErrorCode } from "@berth/sandbox/sandbox-error";
import { type ExitCode, exitCodes } from "./exit-code.ts";

/** Stable codes of {@link CliError}; the messages are free to change. */
export type CliErrorCode =
  | "USAGE"
  | "NOT_FOUND"
  | "POLICY_INVALID"
  | "NO_POLICY"
  | "HYPERVISOR_UNREACHABLE"
  /** This host has no agent and belongs to no fleet. */
  | "NO_FLEET"
  /** The agent responded at first, and then became unreachable. */
  | "AGENT_GONE"
  /** The files are in use by this host's agent. */
  | "AGENT_RUNS"
  /** The command could cause split brain or an outage, and was not confirmed. */
  | "REFUSED"
  /** The operation was started but did not finish within the timeout. */
  | "NOT_DONE_YET"
  | "MESSAGE_TOO_LARGE"
  | "CONSOLE_TAKEN"
  | "EDITOR_FAILED"
  | "MOVE_FAILED"
  | "MAINTENANCE_FAILED"
  | "SHUTDOWN_FAILED"
  | "DEMO_FAILED"
  | SandboxErrorCode
  /** The simulation rejected the request. */
  | "SIMULATION_REFUSED";

export interface CliErrorInit {
  readonly remedy?: string;
  /** @default by code: 64 for USAGE, 3 for SIMULATION_ABSENT, 4 for NOT_FOUND, 6 for REFUSED, 1 otherwise */
  readonly exitCode?: ExitCode;
  readonly cause?: unknown;
  /** The unrecognized word and the valid candidates, for a "did you mean" suggestion. */
  readonly unknown?: UnknownWord;
}

export interface UnknownWord {
  readonly word: string;
  readonly known: readonly string[];
}

export class CliError extends Error {
  readonly code: CliErrorCode;
  readonly exitCode: ExitCode;
  readonly remedy: string | undefined;
  readonly unknown: UnknownWord | undefined;

  constructor(code: CliErrorCode, message: string, init: CliErrorInit = {}) {
    super(message, { cause: init.cause });
    this.name = "CliError";
    this.code = code;
    this.exitCode = init.exitCode ?? exitCodeOf(code);
    this.remedy = init.remedy;
    this.unknown = init.unknown;
  }
}

function exitCodeOf(code: CliErrorCode): ExitCode {
  if (code === "USAGE") return exitCodes.usage;
  if (code === "SIMULATION_ABSENT") return exitCodes.agentUnreachable;
  if (code === "NOT_FOUND") return exitCodes.notFound;
  if (code === "REFUSED") return exitCodes.refusedForSafety;
  return exitCodes.error;
}
