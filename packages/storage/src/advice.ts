import { reasonOf } from "@berth/runtime/agent-error";
import type { StorageHost } from "./backend.ts";
import type { ClassifiedDisk } from "./classify.ts";

/** Never rejects: a check that fails is advice too. */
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
