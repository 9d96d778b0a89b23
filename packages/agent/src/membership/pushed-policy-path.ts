import { join } from "node:path";

/** Directory of the policy that was pushed to the fleet. This module stays small because every command imports it. */
export function pushedPolicyPath(stateDir: string): string {
  return join(stateDir, "pushed-policy");
}
