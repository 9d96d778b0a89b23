import { AgentError, reasonOf } from "../agent-error.ts";
import { FileRefused, readUtf8 } from "./read-file.ts";

/** Errors that do not mean that the file is absent. */
const transient: ReadonlySet<string | undefined> = new Set(["EMFILE", "ENFILE", "ENOMEM", "EIO"]);

/**
 * Undefined if the file is absent. A transient error throws instead: taking it for absence would unset classes and evict guests.
 * @throws AgentError STATE_FILE_UNAVAILABLE
 */
export function readTextOrUndefined(path: string): string | undefined {
  try {
    return readUtf8(path, "state");
  } catch (cause) {
    if (cause instanceof FileRefused && cause.fault === "size") throw cause;
    if (!transient.has((cause as NodeJS.ErrnoException).code)) return undefined;
    throw new AgentError("STATE_FILE_UNAVAILABLE", `${path} cannot be read now: ${reasonOf(cause)}`, {
      cause,
      remedy: "check the disk, and the limit of open files (LimitNOFILE)",
    });
  }
}

/** Undefined after any error, transient ones included. */
export function readOrUndefined(path: string): string | undefined {
  try {
    return readUtf8(path, "state");
  } catch {
    return undefined;
  }
}
