import { readUtf8 } from "@berth/runtime/state/read-file";

/** Returns undefined if `read` throws, because processes and devices can disappear while they are inspected. */
export function attempt<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch {
    return undefined;
  }
}

/** Returns the trimmed content of a procfs or sysfs file, or undefined if it is empty or unreadable. */
export function readAttribute(path: string): string | undefined {
  return attempt(() => readUtf8(path, "state").trim()) || undefined;
}
