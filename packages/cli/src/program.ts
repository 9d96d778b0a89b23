import { Command } from "commander";
import { type CommandEntry, commandGroups, commandTable } from "./command-table.ts";
import { CliError } from "./core/cli-error.ts";
import { resolveGuestArguments } from "./core/guest-arguments.ts";
import { choiceOption } from "./core/options.ts";
import type { Session } from "./core/session.ts";
import { colorModes } from "./output/color.ts";
import { version } from "./version.ts";

/** Every subcommand is registered with its name and summary, but only those that `wanted` selects are loaded. */
export async function buildProgram(session: Session, wanted: (entry: CommandEntry) => boolean): Promise<Command> {
  const program = new Command("berth")
    .description("High availability for libvirt guests: keeps guests and networks in the state that policy promises.")
    .version(version, "--version", "print the version")
    .helpOption("-h, --help", "show this help")
    .commandsGroup("Integration commands:")
    .helpCommand("help [command]", "show the help of a command")
    .addOption(choiceOption("--color <when>", "when to color the output", colorModes).default("auto"))
    .configureHelp({ styleTitle: (title) => title, showGlobalOptions: true })
    .configureOutput({
      writeOut: (text) => session.terminal.stdout.write(text),
      // Usage errors are thrown, and the caller prints them once.
      writeErr: () => {},
      getOutHelpWidth: () => session.terminal.stdout.columns ?? 100,
    })
    .exitOverride()
    .addHelpText("before", introduction)
    .addHelpText("after", overview);
  for (const entry of commandGroups.flatMap((heading) => commandTable.filter(({ group }) => group === heading))) {
    const command = program.command(entry.name).summary(entry.summary).description(sentence(entry.summary));
    command.helpGroup(entry.group).exitOverride();
    if (entry.alias !== undefined) command.alias(entry.alias);
    if (wanted(entry)) (await entry.load()).define(command, session);
  }
  program.hook("preAction", (_program, command) => session.useOptionsOf(command));
  program.hook("preAction", (_program, command) => requirePlainOperator(command.opts()));
  program.hook("preAction", (_program, command) => resolveGuestArguments(command, session));
  return program;
}

/** The name appears in messages and events on every host, where a line break could pass for another message. */
function requirePlainOperator({ operator = "" }: { readonly operator?: string }): void {
  if (/\p{Cc}/u.test(operator.trim()))
    throw new CliError("USAGE", "--operator must be one line without control characters");
}

function sentence(summary: string): string {
  return `${summary.charAt(0).toUpperCase()}${summary.slice(1)}.`;
}

const introduction = `Everyday use:
  berth status                      is the fleet healthy?
  berth get guests                  what runs where?
  berth explain guest/web1          why does it run there, or not at all?
  berth events --since 1h           what has happened?
  berth new web2 --pool main --image FILE --ssh-key FILE --bridge br0 --push
                                    create a guest from a cloud image
  berth set web1 --memory 4G        resize a guest
  berth console web1                attach to its console
  berth stop web1                   shut it down and keep it off
  berth start web1                  start it again
  berth move web1 --to h2           migrate it live
  berth policy edit                 change the fleet's policy
  berth maintain --reboot           move this host's guests away, and reboot it

Create a fleet:
  berth fleet init --tokens 2       on the first host; prints two join tokens
  berth fleet join                  on each other host
  berth witness                     on a third machine, if there are only two hosts
  berth pool add main dir:/srv/guests
                                    name the shared storage for new disks
  berth import --all --host any --push
                                    take over the guests that already run
`;

const overview = `
Without a fleet:
  berth demo                        see a demo fleet, without libvirt
  berth check site.cf               is this policy valid?
  berth plan site.cf                what would change on this host?
  berth converge -n -f site.cf      the same, with cf-agent's options
  berth converge site.cf            apply the policy

Exit codes:
  0  success, or nothing to do          4  not found
  1  an error, or a promise failed      5  not authorized
  2  changes pending, promises not kept, or a finding needs attention; with --detailed-exitcode only
  3  no agent answers                   6  refused for safety
  64 invalid command line
`;
