import { existsSync, mkdirSync } from "node:fs";
import { join } from "node:path";
import { type DeadManFeed, type ExtendedLease, type Now, permitOf, withExtension } from "@berth/claims";
import { AgentError, reasonOf } from "@berth/runtime/agent-error";
import type { DeadManHeartbeat, DeadManLink, DeadManLiveness } from "./dead-man-link.ts";
import { readTmpfsFile, replaceTmpfsFile } from "./tmpfs-file.ts";
import { FeederFiles } from "./watchdog/feeder-files.ts";

/** The agent's main thread replaces `feed`, its lease thread `lease`, and the dead-man `heartbeat`. */
type DeadManPaths = Readonly<Record<"feed" | "lease" | "heartbeat", string>>;

export function deadManPaths(runDir: string): DeadManPaths {
  const path = (name: string) => join(runDir, `dead-man-${name}`);
  return { feed: path("feed"), lease: path("lease"), heartbeat: path("heartbeat") };
}

/** Reads the feed and applies the lease thread's extension. Returns undefined if the feed is absent or damaged. */
export function readExtendedFeed(paths: DeadManPaths): DeadManFeed | undefined {
  const feed = readTmpfsFile(paths.feed) as DeadManFeed | undefined;
  // A missing file is the usual case, and an exception at every poll would cost more than this check.
  return existsSync(paths.lease) ? withExtension(feed, readTmpfsFile(paths.lease) as ExtendedLease | undefined) : feed;
}

/** The standby and a new agent's lease thread may both write, so each process has its own draft. */
export function publishExtension(runDir: string, lease: ExtendedLease): void {
  const { lease: path } = deadManPaths(runDir);
  replaceTmpfsFile(path, lease, `${path}.${process.pid}`);
  new FeederFiles(runDir, lease.bootId).writeExtension(lease);
}

/** How far the dead-man's clock reading may be ahead of the agent's: two ticks of the coarser clock. */
const clockToleranceMs = 20;
/** A heartbeat older than this is stale, even if its poll number is new. @default 2 s: the protocol's liveness limit */
const aliveMs = 2_000;

/** `runDir` must be on a tmpfs, so that writes never wait for a disk. @throws AgentError DEAD_MAN_FEED_FAILED */
export function openDeadManLink(runDir: string, bootId: string): DeadManLink {
  try {
    mkdirSync(runDir, { recursive: true, mode: 0o700 });
  } catch (cause) {
    throw feedFailed(runDir, cause);
  }
  return new FileLink(runDir, bootId);
}

class FileLink implements DeadManLink {
  readonly #paths: DeadManPaths;
  readonly #bootId: string;
  readonly #feeder: FeederFiles;
  #seen = "";

  constructor(runDir: string, bootId: string) {
    this.#paths = deadManPaths(runDir);
    this.#bootId = bootId;
    this.#feeder = new FeederFiles(runDir, bootId);
  }

  readFeed(): DeadManFeed | undefined {
    const feed = readExtendedFeed(this.#paths);
    return feed?.bootId === this.#bootId ? feed : undefined;
  }

  writeFeed(feed: DeadManFeed): void {
    try {
      replaceTmpfsFile(this.#paths.feed, feed);
      this.#feeder.writePermit(permitOf(feed));
    } catch (cause) {
      throw feedFailed(this.#paths.feed, cause);
    }
  }

  checkLiveness(clock: () => Now): DeadManLiveness {
    const heartbeat = readTmpfsFile(this.#paths.heartbeat) as DeadManHeartbeat | undefined;
    const now = clock();
    if (heartbeat === undefined || heartbeat.bootId !== this.#bootId) return { kind: "absent" };
    const differenceMs = clockDifferenceMs(heartbeat.at, now);
    if (differenceMs > clockToleranceMs) return { kind: "other-clocks", differenceMs };
    const name = `${heartbeat.pid}/${heartbeat.poll}`;
    const ageMs = Math.max(0, now.bootMs - heartbeat.at.bootMs);
    if (name === this.#seen || ageMs > aliveMs) return { kind: "silent", ageMs };
    this.#seen = name;
    return { kind: "alive", heartbeat };
  }
}

/**
 * Returns a lower bound on the offset between two processes' clocks. Evidence of an offset is a reading that lies in
 * our future, or more suspended time than our clocks count. A system suspend after their reading only increases our
 * count.
 */
function clockDifferenceMs(theirs: Now, ours: Now): number {
  const future = Math.max(0, theirs.bootMs - ours.bootMs, theirs.monoMs - ours.monoMs);
  const slept = theirs.bootMs - theirs.monoMs - (ours.bootMs - ours.monoMs);
  return Math.max(future, slept);
}

function feedFailed(path: string, cause: unknown): AgentError {
  return new AgentError("DEAD_MAN_FEED_FAILED", `the dead-man cannot be fed: ${path}: ${reasonOf(cause)}`, {
    cause,
    remedy:
      "make the run directory a writable tmpfs owned by this user; until then every guest here stops at the deadline",
  });
}
