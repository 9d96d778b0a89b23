import type { Command } from "commander";
import { type AgentOptions, addAgentOptions, connect } from "../core/agent-session.ts";
import { CliError } from "../core/cli-error.ts";
import { addOperatorOption, requesterName } from "../core/operation.ts";
import { parsePeriod } from "../core/period.ts";
import { parseGuest } from "../core/resource-name.ts";
import type { Session } from "../core/session.ts";

interface Options extends AgentOptions {
  readonly force?: true;
  readonly vnc?: true;
  readonly listen?: string;
  readonly linger: string;
  readonly timeout: string;
  readonly operator?: string;
}

export function define(command: Command, session: Session): void {
  command
    .argument("<guest>", "guest/NAME or NAME")
    .option("--force", "take over a console in use")
    .option("--vnc", "forward the display to a Unix socket instead")
    .option("--listen <path>", "that socket (default: a temporary one)")
    .option("--linger <period>", "keep printing after stdin ends", "2s")
    .option("--timeout <period>", "stop waiting to reattach", "5m");
  addAgentOptions(addOperatorOption(command))
    .addHelpText("after", help)
    .action((guest: string, options: Options) => attach(parseGuest(guest), options, session));
}

async function attach(guest: string, options: Options, session: Session): Promise<void> {
  const { vnc, force, listen, operator = requesterName(session) } = options;
  if (listen !== undefined && !vnc) throw new CliError("USAGE", "--listen needs --vnc");
  if (force && vnc) throw new CliError("USAGE", "--force applies to the serial console, not to --vnc");
  const periods = { lingerMs: periodMs("--linger", options.linger), timeoutMs: periodMs("--timeout", options.timeout) };
  const client = await connect(options, session);
  const request = { guest, operator, device: vnc ? "vnc" : "serial", force } as const;
  const first = await client.attach(request);
  // Closing the terminal must release the console immediately.
  const hangUp = new AbortController();
  process.once("SIGHUP", () => hangUp.abort());
  const interrupt = AbortSignal.any([session.terminal.interruptSignal(), hangUp.signal]);
  const run = { client, session, request, first, interrupt };
  if (vnc) await (await import("../console/display.ts")).forwardDisplay(run, listen);
  else await (await import("../console/serial.ts")).followSerial(run, periods);
}

/** Parses a duration into milliseconds, capped at the maximum timer delay. */
function periodMs(flag: string, text: string): number {
  return Math.min(1_000 * parsePeriod(flag, text), 2 ** 31 - 1);
}

const help = `
Ctrl-] detaches. It reattaches after a migration, failover or restart. stdin and stdout may be pipes.
`;
