import type { AgentConfig } from "@berth/runtime/config/agent-config";
import type { BerthConfig } from "@berth/runtime/config/berth-config";
import type { ConfigInit } from "@berth/runtime/config/config-reader";
import { CliError } from "./cli-error.ts";
import type { HostOptions } from "./options.ts";
import type { Session } from "./session.ts";

/**
 * Reads the host configuration. Options override `BERTH_*` variables, which override the files. The policy path is that
 * of the policy the host currently follows.
 *
 * @throws CliError USAGE for a `--uri` that is not `type=URI`
 */
export async function readHostConfig(options: HostOptions, session: Session): Promise<BerthConfig> {
  const { readConfig } = await import("@berth/runtime/config/config-reader");
  const { withFollowedPolicy } = await import("@berth/host-policy/rollout/followed-policy");
  return withFollowedPolicy(await readConfig(await configInit(options, session)));
}

/** @throws CliError USAGE for an invalid `--uri` */
export async function readDaemonConfig(
  options: HostOptions,
  session: Session,
): Promise<{ readonly config: BerthConfig; readonly agent: AgentConfig }> {
  const { readAgentConfig } = await import("@berth/runtime/config/config-reader");
  return await readAgentConfig(await daemonConfigInit(options, session));
}

/** @throws CliError USAGE for an invalid `--uri` */
export async function daemonConfigInit(options: HostOptions, session: Session): Promise<ConfigInit> {
  const init = await configInit(options, session);
  // A convergence run takes `--define` as its own option, but the agent gets classes only from its configuration.
  return { ...init, flags: { ...init.flags, ...(options.define === undefined ? {} : { classes: options.define }) } };
}

/** @throws CliError USAGE for an invalid `--uri` */
export async function readAgentPaths(
  options: HostOptions,
  session: Session,
): Promise<{ readonly socketPath: string; readonly stateDir: string }> {
  const reader = await import("@berth/runtime/config/config-reader");
  return await reader.readAgentPaths(await configInit(options, session));
}

/** A host that is shutting down must release its guests even if its configuration file is invalid. */
export function migrationSecondsAtShutdown(options: HostOptions, session: Session): Promise<number> {
  return readDaemonConfig(options, session).then(
    ({ agent }) => agent.moves.atShutdown,
    () => 0,
  );
}

async function configInit(options: HostOptions, session: Session): Promise<ConfigInit> {
  return {
    ...(options.config === undefined ? {} : { file: options.config }),
    env: session.terminal.environment,
    flags: {
      uris: await parseUris(options.uri ?? []),
      ...(options.stateDir === undefined ? {} : { stateDir: options.stateDir }),
      ...(options.embedded === undefined ? {} : { embedded: options.embedded }),
    },
  };
}

async function parseUris(texts: readonly string[]): Promise<BerthConfig["uris"]> {
  if (texts.length === 0) return {};
  const { parseUriSettings } = await import("@berth/runtime/config/config-sources");
  try {
    return Object.assign({}, ...texts.map(parseUriSettings));
  } catch (error) {
    throw new CliError("USAGE", `--uri: ${(error as Error).message}`, { cause: error });
  }
}
