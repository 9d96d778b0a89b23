import { spawnSync } from "node:child_process";
import { CliError } from "../core/cli-error.ts";
import { readDaemonConfig } from "../core/host-config.ts";
import type { Session } from "../core/session.ts";
import { hasAgentUnit } from "./agent-unit.ts";
import type { FleetOptions } from "./fleet-options.ts";

const script = "/usr/lib/berth/current/deploy/watchdog.sh";

/**
 * Runs before the host enters its fleet, so that a failure leaves nothing to undo. Only a host with Berth's units gets
 * a device, and only `--watchdog` makes the lack of one an error.
 * @throws CliError
 */
export function setUpWatchdog(stateDir: string, isRequired: boolean, session: Session): void {
  if (!hasAgentUnit(stateDir, session)) {
    if (!isRequired) return;
    throw new CliError("USAGE", "--watchdog needs Berth's systemd units and their state directory", {
      remedy: "Set `watchdog` in the configuration instead.",
    });
  }
  const { status, stdout, stderr, error } = spawnSync(script, [isRequired ? "install" : "choose"], {
    encoding: "utf8",
    env: session.terminal.environment,
  });
  if (status === 0) {
    if (stdout !== "") session.note(stdout.trim());
    return;
  }
  const problem = `no watchdog device was set up: ${error?.message ?? stderr.trim()}`;
  if (isRequired)
    throw new CliError("REFUSED", problem, {
      remedy:
        "The host is not in a fleet yet. Fix that, or repeat the command without --watchdog: docs/installation.md#watchdog-device",
    });
  session.note(`warning: ${problem}`, "yellow");
}

/** Says what guards a host that has just entered its fleet. The agent reports an invalid configuration itself. */
export async function noteGuard(stateDir: string, { config }: FleetOptions, session: Session): Promise<void> {
  const settings = await readDaemonConfig(config === undefined ? {} : { config }, session).catch(() => undefined);
  if (settings === undefined) return;
  const { watchdog } = settings.agent;
  const { describeGuard } = await import("@berth/dead-man/watchdog/describe-guard");
  const { state, text } = describeGuard(watchdog, { hasUnit: hasAgentUnit(stateDir, session) });
  session.note(`This host is ${text}.`, state === "guarded" ? undefined : "yellow");
}
