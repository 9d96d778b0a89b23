import { AgentError, reasonOf } from "@berth/runtime/agent-error";

/** The strerror(3) messages for a disk that is unusable for now. Any other LevelDB error counts as corruption. */
const unusablePattern =
  /no space left|quota exceeded|permission denied|read-only file system|too many open files|cannot allocate memory|input\/output error/i;

export function levelFailure(path: string, error: unknown): AgentError {
  const cause = error instanceof Error && error.cause !== undefined ? error.cause : error;
  const code = (cause as { code?: unknown }).code;
  if (code === "LEVEL_LOCKED") return locked(path, error);
  const text = reasonOf(cause);
  return unusablePattern.test(text) ? unavailable(path, cause) : corrupt(path, `LevelDB: ${text}`, error);
}

export function corrupt(path: string, why: string, cause?: unknown): AgentError {
  const message = `the store ${path} is damaged and was not opened: ${why}`;
  const remedy =
    `check the disk, then move ${path} away so that this host starts with an empty store: its guests stop, ` +
    "it joins with a new incarnation, and its voter is replaced by a voter change";
  return new AgentError("STORE_CORRUPT", message, cause === undefined ? { remedy } : { cause, remedy });
}

export function locked(path: string, cause: unknown): AgentError {
  const message = `the store ${path} is open in another process: ${reasonOf(cause)}`;
  return new AgentError("STORE_LOCKED", message, {
    cause,
    remedy: "stop the other agent, or give this one its own state directory",
  });
}

export function unavailable(path: string, cause: unknown): AgentError {
  const message = `the store ${path} cannot be opened: ${reasonOf(cause)}`;
  return new AgentError("STORE_UNAVAILABLE", message, {
    cause,
    remedy: "check that the disk has free space and is writable, and that this user owns the directory",
  });
}
