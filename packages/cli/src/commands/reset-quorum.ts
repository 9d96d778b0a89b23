import type { Command } from "commander";
import { type ActOptions, addActOption, tellActs } from "../act-answer.ts";
import { type AgentOptions, addAgentOptions, connect } from "../agent-session.ts";
import { CliError } from "../cli-error.ts";
import { requireFenced } from "../confirm.ts";
import { operatorName, prepare } from "../operation.ts";
import { repeated } from "../options.ts";
import type { Session } from "../session.ts";

interface Options extends AgentOptions, ActOptions {
  readonly dead?: readonly string[];
  readonly iHaveFenced?: readonly string[];
  readonly operator?: string;
  readonly reason: string;
  readonly confirm?: string;
}

/** `berth reset-quorum`: a new set of voters from this host's own, when no majority of the old set will ever answer again. */
export function define(command: Command, session: Session): void {
  command
    .option("--dead <host>", "a host that is off for good, or until it is wiped; once for each", repeated)
    .option("--i-have-fenced <host>", "the same names again: you have made sure that they are off", repeated)
    .option(
      "--operator <name>",
      "who vouches; the configuration of the fleet keeps it (otherwise the user who is signed in)",
    )
    .requiredOption("--reason <text>", "why; the configuration of the fleet keeps it")
    .option("--confirm <text>", "what would be asked for on a terminal: the fleet's name");
  addAgentOptions(addActOption(command))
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
  await requireTyped(name, options.confirm, plan.asSeenBy, session);
  const sinceId = (await client.events()).items.at(-1)?.id ?? 0;
  await send();
  const refusal = (await client.events({ sinceId })).items.find(({ code }) => code === "RESET_REFUSED");
  if (refusal !== undefined) throw new CliError("REFUSED", `the agent of ${plan.asSeenBy} refuses: ${refusal.text}`);
  const without = dead.length === 0 ? "" : `, without ${dead.join(", ")}`;
  session.note(`${operator} asks ${plan.asSeenBy} to found the voters of fleet ${name} anew${without}.`);
  session.note("Every host that is left will take its paused guests down and claim anew. See `berth status -w`.");
  const details = { voters: [plan.asSeenBy], dead, operator, reason };
  const act = { act: "reset-quorum", target: `fleet/${name}`, outcome: "asked", details } as const;
  await tellActs([act], options, session, plan.asSeenBy);
}

/** @throws CliError REFUSED */
async function requireTyped(fleet: string, given: string | undefined, self: string, session: Session): Promise<void> {
  const typed = given ?? (await askFor(fleet, self, session));
  if (typed?.trim() === fleet) return;
  throw new CliError("REFUSED", typed === undefined ? "nothing was confirmed" : `"${typed}" is not the fleet's name`, {
    remedy: `Nothing was changed. Type the fleet's name when asked, or give it: --confirm ${fleet}`,
  });
}

/** On a terminal only: a script says what it means by `--confirm`. */
async function askFor(fleet: string, self: string, session: Session): Promise<string | undefined> {
  const { person } = session.terminal;
  if (person === undefined) return undefined;
  session.note(
    `This founds the voters of fleet ${fleet} anew from ${self} alone. Should a majority live elsewhere, every guest can run twice.`,
  );
  return await person.ask("Type the fleet's name to go on: ");
}

const help = `
The last resort: without a majority of the voters everything stays paused, for ever if they are gone. Run it on a host
that has a vote, or on any host if all of those are lost, with every host that is not heard named by --dead and
--i-have-fenced. It is refused (exit code 6) while a majority answers. The memory of guests that are paused now is lost;
none is started twice if what you say is true.
`;
