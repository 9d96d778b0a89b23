import { join } from "node:path";

/** Folder of the policy that was pushed to the fleet. Loads nothing: every command asks which policy its host follows. */
export function pushedPolicyPath(stateDir: string): string {
  return join(stateDir, "pushed-policy");
}
