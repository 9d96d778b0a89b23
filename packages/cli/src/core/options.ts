import { splitList } from "@berth/model/typed-list";
import { Argument, type Command, InvalidArgumentError, Option } from "commander";
import { outputFormats } from "../output/list-view.ts";
import { CliError } from "./cli-error.ts";
import type { OutputChoice } from "./session.ts";

export interface ClassOptions {
  readonly config?: string;
  readonly define?: readonly string[];
}

export interface HostOptions extends ClassOptions {
  /** `type=URI` as typed. */
  readonly uri?: readonly string[];
  readonly stateDir?: string;
  readonly embedded?: true;
}

/** Creates an option with a fixed set of values. Any other value throws CliError USAGE with a suggestion. */
export function choiceOption(flags: string, description: string, choices: readonly string[]): Option {
  const option = new Option(flags, description).choices(choices);
  return option.argParser((text: string) => knownChoice(option.long ?? flags, text, choices));
}

/** As {@link choiceOption}, for an argument: `name` is its placeholder, such as `<kind>`. */
export function choiceArgument(name: string, description: string, choices: readonly string[]): Argument {
  const argument = new Argument(name, description).choices(choices);
  return argument.argParser((text: string) => knownChoice(name, text, choices));
}

function knownChoice(where: string, text: string, choices: readonly string[]): string {
  if (choices.includes(text)) return text;
  throw new CliError("USAGE", `${where} is one of ${choices.join(", ")}, not "${text}"`, {
    unknown: { word: text, known: choices },
  });
}

export function addOutputOptions(command: Command): Command {
  return command
    .addOption(choiceOption("-o, --output <format>", "output format", outputFormats).default("table"))
    .option("--no-headers", "omit the column headers");
}

export function outputChoice({ output, headers }: OutputChoice): OutputChoice {
  return { output, headers };
}

export function addClassOptions(command: Command): Command {
  return command
    .option("--config <file>", "configuration file (default: /etc/berth/config.yaml)")
    .addOption(
      new Option("-D, --define <class>", "define classes (comma-separated); may be repeated").argParser(collectClasses),
    );
}

export function addHostOptions(command: Command): Command {
  return addClassOptions(command)
    .addOption(
      new Option(
        "--uri <type=URI>",
        "connection URI for a guest type, such as kvm=qemu:///session; may be repeated",
      ).argParser(repeated),
    )
    .option("--embedded", "use the built-in simulated hypervisor for every guest type, for testing")
    .option("--state-dir <dir>", "directory for locks and the embedded hypervisor's state");
}

export interface PassOptions extends HostOptions {
  readonly negate?: readonly string[];
  readonly bundlesequence?: readonly string[];
  readonly detailedExitcode?: true;
}

/** Adds the options of {@link addHostOptions} and those of a convergence run. The short options match cf-agent's. */
export function addPassOptions(command: Command): Command {
  command
    .addOption(
      new Option("-N, --negate <class>", "undefine a class, whatever defines it; may be repeated").argParser(
        collectClasses,
      ),
    )
    .addOption(
      new Option(
        "-b, --bundlesequence <bundles>",
        "evaluate these bundles instead of the policy's bundlesequence",
      ).argParser(listed),
    )
    .option("--detailed-exitcode", "exit 2 when changes are pending or promises are not kept");
  return addHostOptions(command);
}

const className = /^[a-zA-Z0-9_]+$/;

function collectClasses(text: string, before: readonly string[] = []): readonly string[] {
  const names = listed(text);
  for (const name of names) {
    if (!className.test(name)) {
      throw new InvalidArgumentError(`"${name}" is not a class name: letters, digits and _ only.`);
    }
  }
  return [...before, ...names];
}

/** Parses an option that takes a list. The items may be given in one value, by repeating the option, or both. */
export function listed(text: string, before: readonly string[] = []): readonly string[] {
  const items = splitList(text);
  // An unset variable in a script must not read as a missing option.
  if (items.length === 0) throw new InvalidArgumentError("The list is empty.");
  return [...before, ...items];
}

/** Parses an option that may be repeated, but whose value may contain commas and spaces, as a path does. */
export function repeated(text: string, before: readonly string[] = []): readonly string[] {
  return [...before, text];
}

export function subCommand(command: Command, word: string): Command | undefined {
  return command.commands.find((one) => one.name() === word || one.aliases().includes(word));
}

export function addDryRunOption(command: Command): Command {
  return command.option("-n, --dry-run", "only say what would happen");
}
