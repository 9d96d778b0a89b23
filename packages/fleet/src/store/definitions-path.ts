import { join } from "node:path";

/** Directory of the state records. Older releases keep definitions there, and read the records as definitions. */
export function definitionsPath(stateDir: string): string {
  return join(stateDir, "definitions");
}
