/** Tells planned work from faults, and names a timeline after what caused it. */
import { isFirstEpoch } from "@berth/claims";
import { listed, verb } from "../findings/finding.ts";
import type { IncidentItem } from "../items/site-items.ts";
import type { EventItem } from "../items/status-items.ts";

/**
 * - `host`: the peer has failed, or was cut off.
 * - `link`: the two hosts lost each other, and nothing shows that either has failed.
 * - `quorum`: the reporter was left without a quorum, and no log of a side with a quorum is known.
 */
export type LostPart = "host" | "link" | "quorum";

/** An event. `by` is the host that logged it. */
export interface TimelineEntry extends Pick<EventItem, "level" | "code"> {
  readonly guest?: string | undefined;
  readonly host?: string | undefined;
  readonly text?: string | undefined;
  readonly epoch?: number | undefined;
  readonly command?: string | undefined;
  readonly by: string;
  /** The event's id in the log of `by`. */
  readonly id?: number;
  /** Wall-clock time in milliseconds. */
  readonly ms: number;
  /** What the loss of a peer shows. The entry of the peer's return has the same value. */
  readonly lost?: LostPart;
  /** The peer was back within moments, and was not fenced. */
  readonly isBrief?: boolean;
  /** The guest was claimed after its release, or was powered off by its owner. */
  readonly isOrderly?: boolean;
}

const restartMaxMs = 60_000;
/** Events that one host logs for the same step are at most this far apart. */
const sameStepMs = 2_000;

/** Marks the events that only the surrounding events show to be harmless, mostly with codes of their own. */
export function interpreted(entries: readonly TimelineEntry[]): readonly TimelineEntry[] {
  const index = Map.groupBy(
    entries.filter(({ code }) => /^(MOVED|LIFE_BEGINS|UNCLEAN_STOP|HOST_FENCED)$/.test(code)),
    ({ code, guest, host, by }) => `${code} ${guest ?? host ?? by}`,
  );
  const orderly = orderlyEntries(entries);
  return entries.map((entry): TimelineEntry => {
    const { code, level, guest, host, ms, epoch } = entry;
    const follows = (other: string, withinMs: number) =>
      index.get(`${other} ${guest ?? host}`)?.some((each) => each.ms > ms - sameStepMs && each.ms < ms + withinMs);
    if (code === "CLAIMED" && isFirstEpoch(epoch ?? 0)) return { ...entry, code: "first-claim" };
    if (code === "CLAIMED" && follows("MOVED", sameStepMs)) return { ...entry, code: "MOVED" };
    if (orderly.has(entry)) return { ...entry, isOrderly: true };
    if (code !== "PEER_DOWN") return entry;
    const isRestart =
      follows("LIFE_BEGINS", restartMaxMs) &&
      !["UNCLEAN_STOP", "HOST_FENCED"].some((other) => follows(other, restartMaxMs + sameStepMs));
    return level === "info" || isRestart ? { ...entry, code: "agent-stopped", level: "info" } : entry;
  });
}

/** Only an owner releases a guest, so the copy that it has just destroyed was no stale one. */
function orderlyEntries(oldestFirst: readonly TimelineEntry[]): ReadonlySet<TimelineEntry> {
  const [orderly, latest] = [new Set<TimelineEntry>(), new Map<string | undefined, TimelineEntry>()];
  for (const entry of oldestFirst.filter(({ code }) => /^(CLAIMED|RELEASED|GUEST_DESTROYED)$/.test(code))) {
    const { code, guest, by } = entry;
    const before = latest.get(guest);
    if (code === "CLAIMED" && before?.code === "RELEASED") orderly.add(entry);
    if (code === "RELEASED" && before?.code === "GUEST_DESTROYED" && before.by === by) orderly.add(before);
    latest.set(guest, entry);
  }
  return orderly;
}

/** @param mainStep names the failure, or is the first step that is not routine, or else the first step */
export function causeOf(
  entries: readonly TimelineEntry[],
  mainStep: string,
): { readonly cause: NonNullable<IncidentItem["cause"]>; readonly main: string } {
  const byCode = Map.groupBy(entries, ({ code }) => code);
  const names = (code: string, nameOf: (entry: TimelineEntry) => string | undefined) => [
    ...new Set(byCode.get(code)?.flatMap((entry) => nameOf(entry) ?? [])),
  ];
  const fault = entries.find(({ level, code }) => level !== "info" || code === "HOST_FENCED");
  if (fault?.code === "SHUTDOWN_BEGINS") return { cause: "shutdown", main: "Shutdown of the fleet" };
  if (fault?.code === "MAINTENANCE") return { cause: "maintenance", main: mainStep };
  if (byCode.has("CLAIMED") && ["HOST_FENCED", "PEER_DOWN", "STORE_FAILOVER"].some((code) => byCode.has(code)))
    return { cause: "failover", main: `Failover: ${mainStep}` };
  if (fault !== undefined) return { cause: "fault", main: mainStep };
  const maintained = names("MAINTENANCE", ({ host }) => host);
  if (maintained.length > 0) return { cause: "maintenance", main: `Maintenance of ${listed(maintained)}` };
  const jobs = names("JOB", ({ command }) => command).map((command) => `berth ${command}`);
  if (jobs.length > 0) return { cause: "job", main: `${verb(jobs, "Job", "Jobs")}: ${listed(jobs, 1)}` };
  if (byCode.has("SHUTDOWN_ENDS")) return { cause: "shutdown", main: "End of the fleet's shutdown" };
  const stopped = names("agent-stopped", ({ host }) => host);
  if (stopped.length > 0) return { cause: "routine", main: `Restart of the agent on ${listed(stopped)}` };
  return { cause: "routine", main: byCode.has("MOVED") ? "Live migration" : mainStep };
}
