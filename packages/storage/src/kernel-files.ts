import { readUtf8 } from "@berth/runtime/state/read-file";

/** Undefined if `read` throws: processes and devices disappear while they are inspected. */
export function attempt<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch {
    return undefined;
  }
}

/** A file of procfs or sysfs, trimmed. Undefined if it is empty or unreadable. */
export function readAttribute(path: string): string | undefined {
  return attempt(() => readUtf8(path, "state").trim()) || undefined;
}
