import type { Command } from "commander";
import { type AgentOptions, addAgentOptions } from "../core/agent-session.ts";
import { readHostConfig } from "../core/host-config.ts";
import type { Session } from "../core/session.ts";

export interface FleetOptions extends AgentOptions {
  readonly stateDir?: string;
}

export function addFleetOptions(command: Command): Command {
  return addAgentOptions(command).option(
    "--state-dir <dir>",
    "state directory (default: as configured, or /var/lib/berth)",
  );
}

/** Precedence: `--state-dir`, `BERTH_STATE_DIR`, the configuration, the default. */
export async function stateDirOf({ config, stateDir }: FleetOptions, session: Session): Promise<string> {
  const options = { ...(config !== undefined && { config }), ...(stateDir !== undefined && { stateDir }) };
  return (await readHostConfig(options, session)).stateDir;
}
