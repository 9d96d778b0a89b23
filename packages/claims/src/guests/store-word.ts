/** In a release, in place of a run's name: the owner gave the guest up without stopping it, because it had lost its store. */
import type { HostId } from "../types.ts";

const prefix = "lost store on ";

export function lostStoreWord(host: HostId): string {
  return `${prefix}${host}`;
}

export function lostStoreHost(runName: string | undefined): HostId | undefined {
  return runName?.startsWith(prefix) ? runName.slice(prefix.length) : undefined;
}
