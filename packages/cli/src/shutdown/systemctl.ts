import { spawnSync } from "node:child_process";
import type { AgentOptions } from "../core/agent-session.ts";
import { CliError } from "../core/cli-error.ts";
import { readHostConfig } from "../core/host-config.ts";
import type { Session } from "../core/session.ts";

/** The machine of an embedded host is not its own, and is never switched off. @throws CliError REFUSED */
export async function requireRealHost(options: AgentOptions, session: Session): Promise<void> {
  const config = await readHostConfig(options, session).catch(() => undefined);
  if (config?.embedded === true)
    throw new CliError("REFUSED", "this host is simulated (embedded: true), so it cannot reboot or power off");
}

/** @throws CliError SHUTDOWN_FAILED */
export function switchHost(verb: "poweroff" | "reboot", { terminal }: Session): void {
  const systemctl = (...words: string[]) =>
    spawnSync("systemctl", words, { env: terminal.environment, encoding: "utf8" });
  // From systemd 257 on, inhibitors also bind root. A reboot can wait for them, but a battery cannot.
  const { status, error, stderr } = systemctl(verb, ...(verb === "poweroff" ? ["--ignore-inhibitors"] : []));
  // The agent, or another program, may have been faster.
  if (status === 0 || systemctl("is-system-running").stdout?.trim() === "stopping") return;
  throw new CliError("SHUTDOWN_FAILED", `\`systemctl ${verb}\` failed: ${error?.message ?? stderr.trim()}`);
}
