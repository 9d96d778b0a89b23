import { statSync } from "node:fs";
import { join } from "node:path";

/** `hidden`: access is denied or the disk failed, so the path may still exist. */
export type Presence = "there" | "absent" | "hidden";

export function fleetPresence(stateDir: string): Presence {
  return presenceOf(join(stateDir, "fleet.json"));
}

export function presenceOf(path: string): Presence {
  try {
    return statSync(path, { throwIfNoEntry: false }) === undefined ? "absent" : "there";
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === "ENOTDIR" ? "absent" : "hidden";
  }
}
