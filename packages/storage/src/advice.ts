import { reasonOf } from "@berth/runtime/agent-error";
import type { StorageHost } from "./backend.ts";
import type { ClassifiedDisk } from "./classify.ts";

/** Returns the back end's advice for a disk. Never rejects: a failed check is returned as advice. */
export async function adviseOn(
  { backend, location }: Pick<ClassifiedDisk, "backend" | "location">,
  host: StorageHost,
): Promise<readonly string[]> {
  try {
    return (await backend.advise?.(location, host)) ?? [];
  } catch (error) {
    return [`its ${backend.name} storage cannot be checked: ${reasonOf(error)}`];
  }
}
