/** docs/commands.md, made of the commands themselves. */
import { buildProgram } from "../../packages/cli/src/program.ts";
import { Session } from "../../packages/cli/src/session.ts";
import { processTerminal } from "../../packages/cli/src/terminal.ts";

type Command = Awaited<ReturnType<typeof buildProgram>>;

/** An option of so many commands is told once. */
const commonFrom = 8;

/** The whole page. */
export async function commandReference(): Promise<string> {
  const wholeProgram = (): Promise<Command> => buildProgram(session, () => true);
  const session = new Session({ terminal: processTerminal(), run: async () => 0, wholeProgram });
  const program = await wholeProgram();
  const commands = leavesOf(program);
  const alike = Map.groupBy(commands.flatMap(optionRows), (row) => row);
  const common = [...alike].filter(([, same]) => same.length >= commonFrom).map(([row]) => row);
  return `${[
    "# Commands",
    "Written by `npm run reference`. `berth COMMAND --help` says more, with examples. [Exit codes and answers for scripts](fleet.md#answers-for-scripts).",
    "## Options that many commands have",
    table([...optionRows(program), ...common]),
    ...commands.flatMap((command) => section(command, common)),
  ].join("\n\n")}\n`;
}

function leavesOf(command: Command): readonly Command[] {
  return command.commands.length === 0 ? [command] : command.commands.flatMap(leavesOf);
}

function section(command: Command, common: readonly string[]): readonly string[] {
  const help = command.createHelp();
  const options = optionRows(command);
  const rows = [
    ...help.visibleArguments(command).map((one) => rowOf(one.name(), help.argumentDescription(one))),
    ...options.filter((row) => !common.includes(row)),
  ];
  const shared = options.filter((row) => common.includes(row)).map((row) => `\`${/--[\w-]+/.exec(row)?.[0]}\``);
  return [
    `## \`${help.commandUsage(command).replace(" [options]", "")}\``,
    `${command.description()}${shared.length === 0 ? "" : ` Takes ${shared.join(", ")}.`}`,
    ...(rows.length === 0 ? [] : [table(rows)]),
  ];
}

function optionRows(command: Command): readonly string[] {
  const help = command.createHelp();
  return command.options.filter(({ hidden }) => !hidden).map((one) => rowOf(one.flags, help.optionDescription(one)));
}

function rowOf(term: string, meaning: string): string {
  return `| \`${term}\` | ${meaning.replaceAll("|", "\\|")} |`;
}

function table(rows: readonly string[]): string {
  return ["| | |", "|---|---|", ...rows].join("\n");
}
