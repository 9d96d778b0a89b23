import { mkdirSync } from "node:fs";
import { dirname } from "node:path";
import { AgentError } from "../agent-error.ts";

/** Creates the directory of the state file at `path`. @throws AgentError STATE_FILE_UNAVAILABLE */
export function makeStateDirectory(path: string): void {
  try {
    mkdirSync(dirname(path), { recursive: true, mode: 0o700 });
  } catch (error) {
    throw stateFileError(path, error);
  }
}

export function stateFileError(path: string, error: unknown): unknown {
  if (!(error instanceof Error) || error instanceof AgentError || !("syscall" in error)) return error;
  return new AgentError("STATE_FILE_UNAVAILABLE", `the state file ${path} cannot be used: ${error.message}`, {
    cause: error,
    remedy: "specify another directory with --state-dir, or run as a user who can write there",
  });
}
