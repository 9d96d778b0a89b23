import { spawn } from "node:child_process";
import { fileURLToPath } from "node:url";
import { FeederFiles } from "./feeder-files.ts";
import { type DeviceChoice, HostGuard } from "./host-guard.ts";

/** The run directory in which berth-watchdog.service looks for its files. */
const unitRunDir = "/run/berth";

/**
 * Only the dead-man's unit names a default device, so that no test or demo can open the machine's own.
 * @param watchdog the configured device, or `none`
 */
export function openGuard(runDir: string, bootId: string, watchdog: string | undefined): HostGuard {
  const { BERTH_UNIT_WATCHDOG: unitDevice } = process.env;
  const path = watchdog ?? unitDevice;
  const choice: DeviceChoice = path === "none" ? path : path ? { path, isDefault: path !== watchdog } : undefined;
  const hasUnit = unitDevice !== undefined && runDir === unitRunDir;
  const files = new FeederFiles(runDir, bootId);
  return new HostGuard({ files, ...(!hasUnit && { startFeeder: () => startFeeder(runDir) }) }, choice);
}

/** The feeder outlives this process. A second one exits at once. */
function startFeeder(runDir: string): void {
  const root = import.meta.url.endsWith(".ts") ? "../../../../" : "../../../";
  const script = fileURLToPath(new URL(`${root}deploy/feed-watchdog.sh`, import.meta.url));
  spawn(script, [runDir], { detached: true, stdio: "ignore" })
    .on("error", () => {})
    .unref();
}
