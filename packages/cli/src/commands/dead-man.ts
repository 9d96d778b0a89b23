import type { Command } from "commander";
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
    .option("--watchdog <device>", "watchdog device to feed, such as /dev/watchdog")
    .option("--pid-dir <dir>", "directory of libvirt's pid files for guests")
    .option("--cgroup-root <dir>", "mount point of cgroup v2")
    .addHelpText("after", help)
    .action(async (options: Options) => {
      const { configuredDeadMan } = await import("@berth/agent/dead-man/configured-dead-man");
      const { runDeadMan } = await import("@berth/agent/dead-man/run-dead-man");
      const settings = configuredDeadMan(await readDaemonConfig(options, session));
      const { runDir, watchdog, pidDir, cgroupRoot } = options;
      await runDeadMan({
        ...settings,
        ...(runDir === undefined ? {} : { runDir }),
        ...(watchdog === undefined ? {} : { watchdog }),
        ...(pidDir === undefined ? {} : { pidDirectory: pidDir }),
        ...(cgroupRoot === undefined ? {} : { cgroupRoot }),
      });
    });
}

const help = `
Runs as a separate unit, so that it keeps working when the agent is stopped, killed or starved. It needs permission
to kill the guests' processes, and no network. If the agent crashes, it starts the standby, which keeps the lease.
`;
