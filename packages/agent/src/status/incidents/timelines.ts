/** Divides the events of all hosts into timelines, so that each has one cause. */
import type { TimelineEntry } from "./causes.ts";

const quietMs = 60_000;
/** The codes with which a failed host logs its own absence and return. */
const aboutReporter = /^(LEASE_LOST|LEASE_HELD|GUEST_SUSPENDED|GUEST_DESTROYED|RELEASED|LIFE_BEGINS|UNCLEAN_STOP)$/;

interface Timeline {
  readonly entries: TimelineEntry[];
  /** The first warning or alarm. */
  fault: TimelineEntry | undefined;
  /** What has lost contact for more than a moment: the `lost` of each such host, and when the first one did. */
  readonly failed: Map<string, TimelineEntry["lost"]>;
  failedMs: number | undefined;
  isShutdown: boolean;
}

/**
 * A timeline begins after a quiet minute, at the first warning or alarm in a sequence of routine events, and at the
 * failure of another host.
 * @param entries oldest first
 * @param sameFailureMs losses of contact that begin at most this far apart have one cause
 * @returns the timelines, oldest first
 */
export function timelines(entries: readonly TimelineEntry[], sameFailureMs: number): readonly TimelineEntry[][] {
  const all: Timeline[] = [];
  /** The timeline of each host's latest failure, and of each guest's latest claim, since the last quiet minute. */
  const [ofHost, ofGuest] = [new Map<string, Timeline>(), new Map<string, Timeline>()];
  /** The timeline with the latest fence, which has the claims that the fence allows. */
  let fencing: { readonly timeline: Timeline; readonly ms: number } | undefined;
  let lastMs = Number.NEGATIVE_INFINITY;

  /** The consequences of a failure stay with it, even if another host has failed since. */
  const earlierTimeline = ({ code, by, host = "", guest = "", ms }: TimelineEntry): Timeline | undefined => {
    if (code === "HOST_FENCED" || code === "PEER_UP") return ofHost.get(host);
    if (code === "CLAIMED") return fencing && ms - fencing.ms <= sameFailureMs ? fencing.timeline : undefined;
    if (code === "GUEST_RESUMED") return ofGuest.get(guest);
    return aboutReporter.test(code) ? ofHost.get(by) : undefined;
  };

  for (const entry of entries) {
    const { code, level, guest, ms } = entry;
    const isQuiet = ms - lastMs > quietMs;
    lastMs = ms;
    if (isQuiet) for (const map of [ofHost, ofGuest]) map.clear();
    const newest = isQuiet ? undefined : all.at(-1);
    let timeline = earlierTimeline(entry) ?? (newest && continues(newest, entry, sameFailureMs) ? newest : undefined);
    if (timeline === undefined) {
      timeline = { entries: [], fault: undefined, failed: new Map(), failedMs: undefined, isShutdown: false };
      all.push(timeline);
    }
    timeline.entries.push(entry);
    // A script's report must not lend its name to a failover that follows.
    if (level !== "info" && code !== "FAILURE_REPORTED") timeline.fault ??= entry;
    if (code === "SHUTDOWN_BEGINS" || code === "SHUTDOWN_ENDS") timeline.isShutdown = code === "SHUTDOWN_BEGINS";
    if (code === "HOST_FENCED") fencing = { timeline, ms };
    if (guest !== undefined && code === "CLAIMED") ofGuest.set(guest, timeline);
    else if (guest !== undefined && (code === "GUEST_RESUMED" || code === "MOVED")) ofGuest.delete(guest);
    for (const host of failedHosts(entry)) {
      timeline.failed.set(host, entry.lost);
      timeline.failedMs ??= ms;
      ofHost.set(host, timeline);
    }
  }
  return all.map((timeline) => timeline.entries);
}

function failedHosts({ code, by, host = "", lost = "host", isBrief }: TimelineEntry): readonly string[] {
  if (code !== "PEER_DOWN" || isBrief) return [];
  return lost === "host" ? [host] : [by, host];
}

function continues(timeline: Timeline, entry: TimelineEntry, sameFailureMs: number): boolean {
  const { fault, failed, failedMs, isShutdown } = timeline;
  if (entry.level === "info") return true;
  if (fault === undefined) return false;
  const hosts = failedHosts(entry);
  if (isShutdown || hosts.every((host) => failed.has(host) && failed.get(host) === entry.lost)) return true;
  // A fault that a host has logged itself may have announced its failure.
  if (failedMs === undefined && fault.code !== "PEER_DOWN" && hosts.includes(fault.by)) return true;
  return entry.ms - (failedMs ?? fault.ms) <= sameFailureMs;
}
