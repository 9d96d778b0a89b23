import type { HoldItem } from "@berth/agent/status/items/hold-items";
import { type Command, Option } from "commander";
import { type AgentOptions, addAgentOptions, connect } from "../core/agent-session.ts";
import { CliError } from "../core/cli-error.ts";
import { addConfirmOption, type ConfirmOptions } from "../core/confirm.ts";
import { addOperatorOption, requesterName } from "../core/operation.ts";
import { listed } from "../core/options.ts";
import { parseEnd, parsePeriod } from "../core/period.ts";
import { parseResource } from "../core/resource-name.ts";
import type { Session } from "../core/session.ts";
import { beginHold, endHold, switchOff } from "../hold/hold-actions.ts";
import { holdView } from "../hold/hold-view.ts";
import { addOutcomeOption, type OutcomeOptions, printOutcomes, wantsData } from "../output/outcomes.ts";

interface Options extends AgentOptions, OutcomeOptions, ConfirmOptions {
  readonly for?: string;
  readonly until?: string;
  readonly end?: true;
  readonly switchingOff?: true;
  readonly without?: readonly string[];
  readonly timeout: string;
  readonly operator?: string;
}

export function define(command: Command, session: Session): void {
  command
    .argument("[target]", "HOST or guest/NAME (default: the whole fleet)")
    .option("--for <period>", "duration from now, 24h at most")
    .addOption(new Option("--until <time>", "end time, such as 04:00").conflicts("for"))
    .addOption(new Option("--end", "end the hold now").conflicts(["for", "until"]))
    .option("--without <host>", "proceed without these members (comma-separated) if they cannot take part", listed)
    .addOption(
      new Option(
        "--switching-off",
        "prepare this host for power-off: shut its guests down and keep them here",
      ).conflicts(["for", "until", "end", "without"]),
    )
    .option("--timeout <period>", "how long to wait for the hosts to acknowledge", "90s");
  addAgentOptions(addOutcomeOption(addOperatorOption(addConfirmOption(command))))
    .addHelpText("after", help)
    .action((target: string | undefined, options: Options) => hold(target, options, session));
}

async function hold(target: string | undefined, options: Options, session: Session): Promise<void> {
  const [subject, seconds] = [subjectOf(target), secondsOf(options, session.terminal.nowMs())];
  if (seconds === undefined && (target ?? options.without) !== undefined)
    throw new CliError("USAGE", "specify --for, --until or --end");
  if (seconds === undefined && options.switchingOff !== true) return list(options, session);
  const timeoutSeconds = parsePeriod("--timeout", options.timeout);
  const client = await connect(options, session);
  const context = { client, session, options, timeoutSeconds };
  const { asSeenBy } = await client.list("hosts");
  const { without = [], operator = requesterName(session) } = options;
  const changeHold = seconds === 0 ? endHold : beginHold;
  const outcome = await (seconds === undefined
    ? switchOff(operator, context)
    : changeHold({ subject, seconds, without, operator }, context));
  await printOutcomes([outcome], options, session, asSeenBy);
}

function subjectOf(target = "fleet"): HoldItem["subject"] {
  if (target === "fleet") return target;
  const { kind, name } = parseResource(target.includes("/") ? target : `host/${target}`);
  if (kind === "network") throw new CliError("USAGE", "a network cannot be held: name a host, guest/NAME or nothing");
  return `${kind}/${name}`;
}

/** Returns the hold's duration in seconds: 0 for `--end`, and undefined if no time option is given. */
function secondsOf({ for: period, until, end }: Options, nowMs: number): number | undefined {
  if (until !== undefined) return Math.ceil((parseEnd("--until", until, nowMs) - nowMs) / 1_000);
  if (period === undefined) return end && 0;
  const seconds = parsePeriod("--for", period);
  if (seconds > 0) return seconds;
  throw new CliError("USAGE", `--for: "${period}" is zero; use --end to end a hold`);
}

async function list(options: Options, session: Session): Promise<void> {
  const { items, asSeenBy, unreachable } = await (await connect(options, session)).holds();
  if (items.length === 0 && !wantsData(options))
    return session.note("Nothing is held. `berth hold --for 1h` holds the fleet.");
  await session.list(holdView, items, { output: options.output, headers: true }, { asSeenBy, unreachable });
}

const help = `
A held host keeps its guests running without any network, and they do not fail over, even if it dies. A held guest is
not started, stopped or moved. Do not disconnect anything before the command returns. It is refused (exit code 6)
without quorum, or while a member is unreachable. Without options it lists the holds.
`;
