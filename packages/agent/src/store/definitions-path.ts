import { join } from "node:path";

/** Holds the state records. Releases without them keep definitions here, and read these files as such. */
export function definitionsPath(stateDir: string): string {
  return join(stateDir, "definitions");
}
