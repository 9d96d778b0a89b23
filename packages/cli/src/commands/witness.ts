import { existsSync } from "node:fs";
import type { Command } from "commander";
import { CliError } from "../core/cli-error.ts";
import { exitCodes } from "../core/exit-code.ts";
import { fleetPresence } from "../core/fleet-presence.ts";
import { readDaemonConfig } from "../core/host-config.ts";
import type { Session } from "../core/session.ts";
import { hasAgentUnit, startAgentUnit } from "../membership/agent-unit.ts";
import { addAddressOptions, enterFleet, type JoinOptions } from "../membership/entry-commands.ts";
import { tokenSources } from "../membership/token-input.ts";

export function define(command: Command, session: Session): void {
  addAddressOptions(command.argument("[token]", tokenSources))
    .option("--wait <time>", "how long to try to reach the host that created the token", "60s")
    .addHelpText("after", help)
    .action((token: string | undefined, options: JoinOptions) => runWitness(token, options, session));
}

async function runWitness(token: string | undefined, options: JoinOptions, session: Session): Promise<void> {
  const { config, agent } = await readDaemonConfig(options, session);
  const { stateDir } = config;
  if (fleetPresence(stateDir) === "absent") await enterFleet(token, { ...options, witness: true }, session);
  else await requireWitness(stateDir, session);
  if (existsSync("/run/systemd/system") && hasAgentUnit(stateDir, session)) {
    if (startAgentUnit(stateDir, session) === "failed") session.exitCode = exitCodes.error;
    return;
  }
  const { runDaemon } = await import("@berth/agent/daemon/run-daemon");
  await runDaemon({ config, agent: { ...agent, socketPath: options.socket ?? agent.socketPath }, withDeadMan: false });
}

/** @throws CliError REFUSED if this member runs guests */
async function requireWitness(stateDir: string, session: Session): Promise<void> {
  const { openFleetHome } = await import("@berth/fleet/membership/fleet-home");
  const { self, fleet, hypervisor } = openFleetHome(stateDir);
  if (hypervisor) {
    throw new CliError("REFUSED", `${self} is a host of fleet ${fleet} that runs guests`, {
      remedy: "Run the witness on a third machine, so that one failure cannot take two votes.",
    });
  }
  session.note(`${self} is already a member of fleet ${fleet}; no token is used.`);
}

const help = `
A witness votes, and needs neither libvirt nor policy. If Berth's systemd unit is installed, it is started; otherwise,
as in a container, this command runs the agent in the foreground. Running it again needs no token.
`;
