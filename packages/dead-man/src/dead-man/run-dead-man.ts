/** The dead-man is a separate process that depends on the agent only through the files in the run directory. */

import { mkdirSync, writeFileSync } from "node:fs";
import { flushCompileCache } from "node:module";
import { setPriority } from "node:os";
import type { Writable } from "node:stream";
import { createDeadMan, holderRemainingMs, type LogEvent } from "@berth/claims";
import { openFenceDriver } from "@berth/drivers/driver-table";
import { openHostClock, readBootId } from "@berth/runtime/clock/host-clock";
import { journalPrefix } from "@berth/runtime/process/journal-priority";
import { ServiceNotifier } from "@berth/runtime/process/service-notifier";
import { hasEnded, readAgentOnDuty } from "../agent-on-duty.ts";
import type { DeadManHeartbeat } from "../dead-man-link.ts";
import { deadManPaths, readExtendedFeed } from "../file-link.ts";
import { hasJobTools, killJobTools } from "../job-tools.ts";
import { ownedGuestsPath, readOwnedGuests } from "../owned-guests.ts";
import { changeBarrier } from "../switches/barrier-files.ts";
import { SwitchWatcher } from "../switches/switch-watcher.ts";
import { readTmpfsFile, replaceTmpfsFile } from "../tmpfs-file.ts";
import { openGuard } from "../watchdog/open-guard.ts";
import { DeadManRunner } from "./dead-man-runner.ts";
import { superviseStandby } from "./standby-launcher.ts";

/** Limit on buffered log output: thousands of lines. */
const bufferedBytesMax = 256 * 1024;

export interface DeadManSettings {
  readonly runDir: string;
  readonly stateDir: string;
  /** Hypervisor connection URI; `embedded:///` selects the embedded hypervisor. */
  readonly uri: string;
  /** The watchdog device, or `none`. @default the device that the unit names */
  readonly watchdog?: string;
  /** Directory of libvirt's pid files for QEMU guests. */
  readonly pidDirectory: string;
  readonly cgroupRoot: string;
}

export const defaultDeadManSettings: DeadManSettings = {
  runDir: "/run/berth",
  stateDir: "/var/lib/berth",
  uri: "qemu:///system",
  pidDirectory: "/run/libvirt/qemu",
  cgroupRoot: "/sys/fs/cgroup",
};

/** Resolves once the dead-man has started; it runs until SIGTERM or SIGINT. @throws AgentError CLOCK_UNUSABLE */
export async function runDeadMan(settings: DeadManSettings, problems: readonly string[] = []): Promise<void> {
  const write = boundedLog(process.stderr);
  const prefixOf = journalPrefix();
  const log = ({ level, code, text }: Pick<LogEvent, "level" | "code" | "text">) =>
    write(`${prefixOf(level)}${level} ${code} ${text}`);
  const degraded = [...problems, ...raiseOwnPriority()];
  const clock = await openHostClock();
  mkdirSync(settings.runDir, { recursive: true, mode: 0o700 });
  const paths = deadManPaths(settings.runDir);

  const owned = readOwnedGuests(ownedGuestsPath(settings.stateDir));
  if (owned.kind === "damaged") degraded.push(`the list of owned guests cannot be used: ${owned.why}`);
  for (const text of degraded) log({ level: "warning", code: "DEGRADED", text });

  const bootId = readBootId();
  const before = readTmpfsFile(paths.heartbeat) as DeadManHeartbeat | undefined;

  const switches: SwitchWatcher = new SwitchWatcher({
    runDir: settings.runDir,
    statusDirectory: settings.pidDirectory,
    mayExecute(guest) {
      const feed = readExtendedFeed(paths);
      if (feed === undefined) return false;
      return holderRemainingMs(feed.deadline, clock.now()) > 0 || !feed.guests.some((each) => each.guest === guest);
    },
    hasAgent() {
      const agent = readAgentOnDuty(settings.runDir);
      return agent === undefined || !hasEnded(agent);
    },
    suspend: (guest) => runner.suspend(guest),
    changeBarrier,
    log,
  });
  const places = { pidDirectory: settings.pidDirectory, cgroupRoot: settings.cgroupRoot };
  const runner = new DeadManRunner(
    {
      machine: createDeadMan(),
      clock,
      driver: await openFenceDriver({ uri: settings.uri, stateDir: settings.stateDir, places }),
      guard: openGuard(settings.runDir, bootId, settings.watchdog),
      readFeed: () => readExtendedFeed(paths),
      killTools: () => killJobTools(settings.runDir).some(({ isShared }) => isShared),
      hasTools: () => hasJobTools(settings.runDir),
      unrecordedGuests: () => switches.paused,
      writeHeartbeat: heartbeatWriter(paths.heartbeat, log),
      log,
    },
    {
      bootId,
      guests: owned.kind === "known" ? owned.guests : [],
      withoutDisks: before?.bootId === bootId ? (before.withoutDisks ?? []) : [],
      frozen: before?.bootId === bootId ? (before.frozen ?? []) : [],
      ...(before?.bootId === bootId && before.holdback && { holdback: before.holdback }),
      degraded,
    },
  );

  const notifier = new ServiceNotifier(process.env);
  for (const signal of ["SIGTERM", "SIGINT"] as const) {
    process.once(signal, () => {
      log({ level: "info", code: "ENDS", text: `stopping on ${signal}` });
      notifier.stopping();
      void runner.stop().then(() => process.exit(0));
    });
  }
  runner.start();
  switches.start();
  superviseStandby(settings, (why) =>
    log({ level: "alarm", code: "STANDBY_FAILED", text: `the standby failed: ${why}` }),
  );
  // Report readiness only after the start: at boot, libvirt waits for it before starting guests. From here on the
  // service manager kills a dead-man that stops responding.
  notifier.ready();
  // Write the compile cache now: this process seldom exits cleanly, and guests are unprotected while it restarts.
  flushCompileCache();
  log({ level: "info", code: "STARTED", text: `monitoring ${paths.feed}` });
}

/** A full tmpfs must not end the dead-man. Without a heartbeat the agent starts no guest, and the deadline holds. */
function heartbeatWriter(
  path: string,
  log: (note: Pick<LogEvent, "level" | "code" | "text">) => void,
): (heartbeat: DeadManHeartbeat) => void {
  let fails = false;
  return (heartbeat) => {
    try {
      replaceTmpfsFile(path, heartbeat);
      fails = false;
    } catch (error) {
      const text = `${path} cannot be written: ${(error as Error).message}`;
      if (!fails) log({ level: "alarm", code: "HEARTBEAT_FAILED", text });
      fails = true;
    }
  };
}

/** Also exempts the process from the out-of-memory killer. Returns a message for each setting that was refused. */
function raiseOwnPriority(): readonly string[] {
  const refused: string[] = [];
  try {
    setPriority(-20);
  } catch {
    refused.push("the scheduling priority could not be raised: on an overloaded host the dead-man may act late");
  }
  try {
    writeFileSync("/proc/self/oom_score_adj", "-1000");
  } catch {
    refused.push("the dead-man may be chosen by the out-of-memory killer");
  }
  return refused;
}

/**
 * Node buffers without limit what a hung log daemon does not read, and exits when the daemon is gone. The dead-man must
 * survive both, so excess lines are counted and dropped, and write errors are ignored.
 */
export function boundedLog(stream: Writable): (line: string) => void {
  let dropped = 0;
  stream.on("error", () => {});
  return (line) => {
    if (stream.writableLength > bufferedBytesMax) {
      dropped += 1;
      return;
    }
    if (dropped > 0) stream.write(`warning LOG_DROPPED ${dropped} lines were not written\n`);
    dropped = 0;
    stream.write(`${line}\n`);
  };
}
