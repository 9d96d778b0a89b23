import type { Now } from "../base/time.ts";
import type { Profile } from "../base/types.ts";

/** How long an extension shows that its host is alive: two intervals between extensions, so that one may be missed. */
export function extensionRecentMs({ renewMs }: Profile): number {
  return 2.5 * renewMs;
}

export interface RecentExtension {
  readonly inc: number;
  /** Boot time. */
  readonly untilMs: number;
  /** When the host has stopped its guests if this extension is its last (boot time). Known only to the voter. */
  readonly stoppedMs?: number;
  /** The host's standby made the request. */
  readonly isStandby?: boolean;
}

/** Whether the extension is recent, and a fence of incarnation `inc` would end the lease that it extended. */
export function isRecent(extension: RecentExtension | undefined, inc: number, now: Now): boolean {
  return extension !== undefined && extension.inc <= inc && extension.untilMs > now.bootMs;
}
