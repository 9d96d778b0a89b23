import { spawnSync } from "node:child_process";
import type { Profile } from "@berth/claims";
import { CliError } from "../core/cli-error.ts";
import type { Session } from "../core/session.ts";
import { hasAgentUnit } from "./agent-unit.ts";

/** The timeout that `deploy/watchdog.sh` sets. */
const watchdogMs = 5_000;

/** Runs before the host enters its fleet, so that a failure leaves nothing to undo. @throws CliError */
export function setUpWatchdog(stateDir: string, session: Session): void {
  if (!hasAgentUnit(stateDir, session))
    throw new CliError("USAGE", "--watchdog needs Berth's systemd units and their state directory", {
      remedy: "Set `watchdog` in the configuration instead.",
    });
  const { status, stdout, stderr, error } = spawnSync("/usr/lib/berth/current/deploy/watchdog.sh", ["install"], {
    encoding: "utf8",
  });
  if (status !== 0)
    throw new CliError("REFUSED", `no watchdog device was set up: ${error?.message ?? stderr.trim()}`, {
      remedy:
        "The host is not in a fleet yet. Fix that, or repeat the command without --watchdog and set up a device later: docs/installation.md#watchdog-device",
    });
  session.note(stdout.trim());
}

export function warnOfShortProfile(profile: Profile, session: Session): void {
  if (profile.watchdogMs >= watchdogMs) return;
  session.note(
    `warning: the profile ${profile.name} allows no time for a reset. Once every host has a device, run \`berth fleet profile lan-watchdog\`.`,
    "yellow",
  );
}
