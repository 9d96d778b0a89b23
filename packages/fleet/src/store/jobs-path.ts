import { join } from "node:path";

/** The directory with one file for each job. */
export function jobsPath(stateDir: string): string {
  return join(stateDir, "jobs");
}

export function policyTokenPath(stateDir: string): string {
  return join(jobsPath(stateDir), "policy-token");
}
