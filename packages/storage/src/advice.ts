import { reasonOf } from "@berth/runtime/agent-error";
import type { StorageHost } from "./backend.ts";
import { cachedMetadataOf } from "./cached-metadata.ts";
import type { ClassifiedDisk } from "./classify.ts";

/** Returns the back end's advice for a disk. Never rejects: a failed check is returned as advice. */
export async function adviseOn(
  { backend, location }: Pick<ClassifiedDisk, "backend" | "location">,
  host: StorageHost,
): Promise<readonly string[]> {
  try {
    const cached = cachedMetadataOf({ backend, location });
    const limit = `${cached?.unit} is active here and keeps its metadata in memory, so a guest that last ran on another host does not start here: use a plain device, or a linear volume without snapshots`;
    return [...(cached?.isLoaded === true ? [limit] : []), ...((await backend.advise?.(location, host)) ?? [])];
  } catch (error) {
    return [`its ${backend.name} storage cannot be checked: ${reasonOf(error)}`];
  }
}
