import { join } from "node:path";

/** This module stays small because every command imports it. */
export function pushedPolicyPath(stateDir: string): string {
  return join(stateDir, "pushed-policy");
}
