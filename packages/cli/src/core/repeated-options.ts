import type { Command, Option } from "commander";
import type { Session } from "./session.ts";

/**
 * Warns if a command or one of its subcommands drops an option's value for a later one. It is no error, because scripts
 * override their own defaults that way. The values are not shown, since one may be a secret.
 */
export function warnOfRepeatedOptions(command: Command, session: Session): void {
  const given = new Map<Option, Set<string>>();
  for (const option of command.options.filter(({ required, optional }) => required || optional))
    command.on(`option:${option.name()}`, (value: string) => given.set(option, new Set(given.get(option)).add(value)));
  command.hook("preAction", () => {
    for (const [option, { size }] of given)
      if (size > 1 && !Array.isArray(command.getOptionValue(option.attributeName())))
        session.note(
          `warning: --${option.name()} takes one value but was given ${size}; only the last one applies.`,
          "yellow",
        );
  });
  for (const each of command.commands) warnOfRepeatedOptions(each, session);
}
