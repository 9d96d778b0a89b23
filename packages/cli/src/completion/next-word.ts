/** Derives completion candidates from the command definitions, so that they always match the real options. */
import type { Command, Option } from "commander";
import { subCommand } from "../core/options.ts";

export interface Candidate {
  readonly word: string;
  readonly summary?: string;
}

export type NamedKind = "guest" | "host" | "network";

/** What the next word may be. With `prefixed`, names are offered in the form `guest/web1`. */
export type NextWord =
  | { readonly is: "one of"; readonly offers: readonly Candidate[] }
  | { readonly is: "name"; readonly kinds: readonly NamedKind[]; readonly prefixed: boolean }
  | { readonly is: "file" };

const namedKinds: readonly NamedKind[] = ["guest", "host", "network"];

/** `before` holds the complete words after `berth`, and `current` the partly typed word. */
export function nextWord(program: Command, before: readonly string[], current: string): NextWord {
  const { command, operands, option } = readLine(program, before);
  if (option !== undefined) return valueFor(option.argChoices, /<(\w+)/.exec(option.flags)?.[1] ?? "", current);
  if (current.startsWith("-")) {
    const offers = optionsOf(command).flatMap(({ short, long, description: summary }) =>
      [short, long].flatMap((word) => (word ? [{ word, summary }] : [])),
    );
    return { is: "one of", offers };
  }
  const below = command.createHelp().visibleCommands(command);
  if (below.length > 0)
    return {
      is: "one of",
      offers: below.flatMap((one) => [one.name(), ...one.aliases()].map((word) => ({ word, summary: one.summary() }))),
    };
  const argument = command.registeredArguments.find(({ variadic }, index) => variadic || index === operands.length);
  // In `get guests NAME`, the preceding word determines the kind of name.
  const placeholder = argument?.name() === "name" ? operands[0] : argument?.name();
  return valueFor(argument?.argChoices, placeholder ?? "", current);
}

function readLine(program: Command, words: readonly string[]) {
  let command = program;
  let option: Option | undefined;
  const operands: string[] = [];
  for (const word of words) {
    const below = subCommand(command, word);
    if (option !== undefined) option = undefined;
    else if (word.startsWith("-"))
      option = optionsOf(command).find(({ short, long, required }) => required && (short === word || long === word));
    else if (below !== undefined) command = below;
    else operands.push(word);
  }
  return { command, operands, option };
}

function optionsOf(command: Command): readonly Option[] {
  const help = command.createHelp();
  return [...help.visibleOptions(command), ...help.visibleGlobalOptions(command)];
}

/** Infers the expected kind of value from a placeholder such as `<file>` or `<host>`. */
function valueFor(choices: readonly string[] | undefined, placeholder: string, current: string): NextWord {
  if (choices !== undefined) return { is: "one of", offers: choices.map((word) => ({ word })) };
  if (/file|dir|path/.test(placeholder)) return { is: "file" };
  if (placeholder === "thing" || placeholder === "target") return { is: "name", kinds: namedKinds, prefixed: true };
  return {
    is: "name",
    kinds: namedKinds.filter((kind) => placeholder.startsWith(kind)),
    prefixed: current.includes("/"),
  };
}
