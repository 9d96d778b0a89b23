import { ownProcess } from "../agent-on-duty.ts";
import { StandbyFiles, waiterOf } from "./standby-files.ts";

/** Tells the standby that the writes to a DRBD resource wait for the agent for as long as this process runs. */
export function announceWaiter(paths: { readonly runDir: string; readonly stateDir: string }, resource: string): void {
  try {
    new StandbyFiles(paths).write(waiterOf(resource), ownProcess());
  } catch {
    // The handler must keep waiting for the agent even if it cannot use the run directory.
  }
}
