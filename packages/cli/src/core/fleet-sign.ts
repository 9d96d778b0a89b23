import { statSync } from "node:fs";
import { join } from "node:path";

/** `hidden`: this user may not look, or the disk does not answer. It may be there all the same. */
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
