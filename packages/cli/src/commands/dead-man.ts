import type { Command } from "commander";
import { CliError } from "../core/cli-error.ts";
import { readDaemonConfig } from "../core/host-config.ts";
import { addHostOptions, type HostOptions } from "../core/options.ts";
import type { Session } from "../core/session.ts";

interface Options extends HostOptions {
  readonly runDir?: string;
  readonly watchdog?: string;
  readonly pidDir?: string;
  readonly cgroupRoot?: string;
}

export function define(command: Command, session: Session): void {
  addHostOptions(command)
    .option("--run-dir <dir>", "tmpfs directory shared with the agent (default: /run/berth)")
    .option("--watchdog <device>", "watchdog device to feed, such as /dev/watchdog, or none")
    .option("--pid-dir <dir>", "directory of libvirt's pid files for guests")
    .option("--cgroup-root <dir>", "mount point of cgroup v2")
    .addHelpText("after", help)
    .action(async (options: Options) => {
      const { runDeadMan } = await import("@berth/dead-man/dead-man/run-dead-man");
      const { saveSettings } = await import("@berth/dead-man/last-settings");
      const { settings, problems } = await readSettings(options, session);
      const { runDir, watchdog, pidDir, cgroupRoot } = options;
      const effective = {
        ...settings,
        ...(runDir === undefined ? {} : { runDir }),
        ...(watchdog === undefined ? {} : { watchdog }),
        ...(pidDir === undefined ? {} : { pidDirectory: pidDir }),
        ...(cgroupRoot === undefined ? {} : { cgroupRoot }),
      };
      saveSettings(effective);
      await runDeadMan(effective, problems);
    });
}

/** Falls back to the settings of the previous dead-man if the configuration has become invalid since. */
async function readSettings(options: Options, session: Session) {
  const { configuredDeadMan } = await import("@berth/dead-man/configured-dead-man");
  try {
    return { settings: configuredDeadMan(await readDaemonConfig(options, session)), problems: [] };
  } catch (error) {
    const { lastSettings } = await import("@berth/dead-man/last-settings");
    const { defaultDeadManSettings } = await import("@berth/dead-man/dead-man/run-dead-man");
    const { BERTH_RUN_DIR: runDir = defaultDeadManSettings.runDir } = session.terminal.environment;
    const settings = error instanceof CliError ? undefined : lastSettings(options.runDir ?? runDir);
    if (settings === undefined) throw error;
    const problem = `the dead-man keeps its previous settings until it is restarted: ${(error as Error).message}`;
    return { settings, problems: [problem] };
  }
}

const help = `
Runs as a separate unit, so that it keeps working when the agent is stopped, killed or starved. It needs permission
to kill the guests' processes, and no network. If the agent fails, it starts the standby, which keeps the lease.
`;
