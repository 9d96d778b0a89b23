import { AgentError, reasonOf } from "../agent-error.ts";
import { FileRefused, readUtf8 } from "./read-file.ts";

/** Error codes that do not prove that the file is absent. */
const transient: ReadonlySet<string | undefined> = new Set(["EMFILE", "ENFILE", "ENOMEM", "EIO"]);

/**
 * Returns a file's content, or undefined if it is absent. A transient error throws, because treating it as absence
 * would unset classes and evict guests.
 *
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

/** Returns a file's content, or undefined on any error, including transient ones. */
export function readOrUndefined(path: string): string | undefined {
  try {
    return readUtf8(path, "state");
  } catch {
    return undefined;
  }
}
