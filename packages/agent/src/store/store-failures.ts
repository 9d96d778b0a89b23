import { AgentError, reasonOf } from "@berth/runtime/agent-error";

/** The kernel's words (strerror(3)) for a disk that cannot be used now; whatever else level says is about its files. */
const unusableWords =
  /no space left|quota exceeded|permission denied|read-only file system|too many open files|cannot allocate memory|input\/output error/i;

export function levelFailure(path: string, error: unknown): AgentError {
  const cause = error instanceof Error && error.cause !== undefined ? error.cause : error;
  const code = (cause as { code?: unknown }).code;
  if (code === "LEVEL_LOCKED") return locked(path, error);
  const text = reasonOf(cause);
  return unusableWords.test(text) ? unavailable(path, cause) : corrupt(path, `level says: ${text}`, error);
}

export function corrupt(path: string, why: string, cause?: unknown): AgentError {
  const message = `the store ${path} is damaged and not used: ${why}`;
  const remedy =
    `look after the disk; then move ${path} away, so that this host starts as one whose disk was wiped: its guests stop, ` +
    "it joins under a new incarnation, and a voter that lived here is replaced by a change of voters";
  return new AgentError("STORE_CORRUPT", message, cause === undefined ? { remedy } : { cause, remedy });
}

export function locked(path: string, cause: unknown): AgentError {
  const message = `the store ${path} is open in another process: ${reasonOf(cause)}`;
  return new AgentError("STORE_LOCKED", message, {
    cause,
    remedy: "end the other agent, or give this one its own folder",
  });
}

export function unavailable(path: string, cause: unknown): AgentError {
  const message = `the store ${path} cannot be opened: ${reasonOf(cause)}`;
  return new AgentError("STORE_UNAVAILABLE", message, {
    cause,
    remedy: "check that the disk has room, is writable, and that this user owns the folder",
  });
}
