/** Starts the note, in place of the run id, with which an owner releases a guest that a lost store made unstoppable. */
import type { HostId } from "../base/types.ts";

const prefix = "lost store on ";

export function lostStoreNote(host: HostId): string {
  return `${prefix}${host}`;
}

export function lostStoreHost(runName: string | undefined): HostId | undefined {
  return runName?.startsWith(prefix) ? runName.slice(prefix.length) : undefined;
}
