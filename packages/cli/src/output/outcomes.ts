/**
 * What a command did, or asked for, as data. A person reads it as sentences on stderr; a script that says `-o json` gets the same on
 * stdout, in the frame of every other answer.
 */
import type { Command } from "commander";
import { choiceOption } from "../core/options.ts";
import type { Session } from "../core/session.ts";
import { type ListView, type OutputFormat, outputFormats } from "./list-view.ts";

export interface OutcomeOptions {
  readonly output: OutputFormat;
}

/** One thing that was done. What else is said of it follows from `act`: docs/api.md has the list. */
export interface CommandOutcome {
  /** As it is typed after `berth`: `drain`, `fleet role`. */
  readonly act: string;
  /** What it was done to, as other commands take it: `host/h2`, `guest/web1`, `fleet/shop`, the id of a token. */
  readonly target: string;
  /** `asked`: an agent has taken it and goes on with it. `done`: it is so now. `unchanged`: it was so before. */
  readonly outcome: "asked" | "done" | "unchanged";
  readonly details?: Readonly<Record<string, unknown>>;
}

const actView: ListView<CommandOutcome> = {
  kind: "ActList",
  revealsSecrets: true,
  columns: [],
  name: ({ target }) => target,
  json: ({ act, target, outcome, details }) => ({ act, target, outcome, ...details }),
};

export function addOutcomeOption(command: Command): Command {
  return command.addOption(
    choiceOption("-o, --output <format>", "json, yaml, name: print the result", outputFormats).default("table"),
  );
}

/** Whether `-o` asks for data: what a person reads on stdout, such as a new token, is among it then. */
export function wantsData({ output }: OutcomeOptions): boolean {
  return output !== "table" && output !== "wide";
}

/** Prints what was done where `-o` asks for it. `asSeenBy` is this machine where it is left out. */
export async function printOutcomes(
  acts: readonly CommandOutcome[],
  options: OutcomeOptions,
  session: Session,
  asSeenBy?: string,
): Promise<void> {
  if (!wantsData(options)) return;
  const choice = { output: options.output, headers: true };
  await session.list(actView, acts, choice, asSeenBy === undefined ? {} : { asSeenBy });
}
