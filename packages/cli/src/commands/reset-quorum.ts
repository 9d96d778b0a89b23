import type { Command } from "commander";
import { type AgentOptions, addAgentOptions, connect } from "../core/agent-session.ts";
import { CliError } from "../core/cli-error.ts";
import { requireFenced } from "../core/confirm.ts";
import { operatorName, prepare } from "../core/operation.ts";
import { listed } from "../core/options.ts";
import type { Session } from "../core/session.ts";
import { addOutcomeOption, type OutcomeOptions, printOutcomes } from "../output/outcomes.ts";

interface Options extends AgentOptions, OutcomeOptions {
  readonly dead?: readonly string[];
  readonly iHaveFenced?: readonly string[];
  readonly operator?: string;
  readonly reason: string;
  readonly confirm?: string;
}

export function define(command: Command, session: Session): void {
  command
    .option("--dead <host>", "a host that stays off permanently, or until it is wiped; repeat for each host", listed)
    .option("--i-have-fenced <host>", "the same names again, confirming that you have verified they are off", listed)
    .option("--operator <name>", "who confirms it, recorded in the voter configuration (default: the current user)")
    .requiredOption("--reason <text>", "reason, recorded in the voter configuration")
    .option("--confirm <text>", "the fleet's name, instead of typing it at the prompt");
  addAgentOptions(addOutcomeOption(command))
    .addHelpText("after", help)
    .action((options: Options) => reset(options, session));
}

async function reset(options: Options, session: Session): Promise<void> {
  const { dead = [], reason } = options;
  for (const host of dead) requireFenced(host, options.iHaveFenced);
  const operator = operatorName(options.operator, session);
  const client = await connect(options, session);
  const command = { kind: "reset-quorum" as const, deadHosts: [...dead], operator, reason };
  const { plan, send } = await prepare(client, { command, operator });
  const name = plan.fleet;
  await requireFleetName(name, options.confirm, plan.asSeenBy, session);
  const sinceId = (await client.events()).items.at(-1)?.id ?? 0;
  await send();
  const refusal = (await client.events({ sinceId })).items.find(({ code }) => code === "RESET_REFUSED");
  if (refusal !== undefined) throw new CliError("REFUSED", `the agent of ${plan.asSeenBy} refused: ${refusal.text}`);
  const without = dead.length === 0 ? "" : `, without ${dead.join(", ")}`;
  session.note(`${operator} asked ${plan.asSeenBy} to reset the quorum of fleet ${name}${without}.`);
  session.note("Every remaining host will stop its paused guests and claim them again. See `berth status -w`.");
  const details = { voters: [plan.asSeenBy], dead, operator, reason };
  const outcome = { act: "reset-quorum", target: `fleet/${name}`, outcome: "asked", details } as const;
  await printOutcomes([outcome], options, session, plan.asSeenBy);
}

/** @throws CliError REFUSED unless the operator types the fleet's name */
async function requireFleetName(
  fleet: string,
  given: string | undefined,
  self: string,
  session: Session,
): Promise<void> {
  const typed = given ?? (await promptForName(fleet, self, session));
  if (typed?.trim() === fleet) return;
  throw new CliError("REFUSED", typed === undefined ? "nothing was confirmed" : `"${typed}" is not the fleet's name`, {
    remedy: `Nothing was changed. Type the fleet's name when asked, or pass --confirm ${fleet}`,
  });
}

async function promptForName(fleet: string, self: string, session: Session): Promise<string | undefined> {
  const { prompter: person } = session.terminal;
  if (person === undefined) return undefined;
  session.note(
    `This resets the quorum of fleet ${fleet} from the state of ${self} alone. If a quorum still exists elsewhere, every guest can run on two hosts.`,
  );
  return await person.ask("Type the fleet's name to continue: ");
}

const help = `
The last resort: without quorum all guests stay paused, indefinitely if the voters are lost. Run it on a voter, or on
any host if all voters are lost, and name every unreachable host with --dead and --i-have-fenced. It is refused (exit
code 6) while a quorum is reachable. Guests that are paused now lose their memory. There is no split brain as long as
the named hosts really are off.
`;
