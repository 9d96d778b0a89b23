import { statSync } from "node:fs";
import { join } from "node:path";

/**
 * Result of checking whether a path exists. `hidden` means that access is denied or the disk failed, so the path may
 * still exist.
 */
export type FleetSign = "there" | "absent" | "hidden";

export function fleetSign(stateDir: string): FleetSign {
  return signOf(join(stateDir, "fleet.json"));
}

export function signOf(path: string): FleetSign {
  try {
    return statSync(path, { throwIfNoEntry: false }) === undefined ? "absent" : "there";
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === "ENOTDIR" ? "absent" : "hidden";
  }
}
