/** With `-o json`, the result that a command prints as prose on stderr is also printed as data on stdout. */
import type { Command } from "commander";
import { choiceOption } from "../core/options.ts";
import type { Session } from "../core/session.ts";
import { type ListView, type OutputFormat, outputFormats } from "./list-view.ts";

export interface OutcomeOptions {
  readonly output: OutputFormat;
}

/** Printed as JSON with these field names. `details` depends on `act`; see docs/api.md. */
export interface CommandOutcome {
  /** The command as typed after `berth`, such as `drain` or `fleet role`. */
  readonly act: string;
  /** The resource as other commands accept it: `host/h2`, `guest/web1`, `fleet/shop` or a token id. */
  readonly target: string;
  /** `asked` means that an agent accepted the request and is still carrying it out. */
  readonly outcome: "asked" | "done" | "unchanged";
  readonly details?: Readonly<Record<string, unknown>>;
}

const outcomeView: ListView<CommandOutcome> = {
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

/** Structured output includes anything otherwise printed on stdout, such as a new token. */
export function wantsData({ output }: OutcomeOptions): boolean {
  return output !== "table" && output !== "wide";
}

/** Prints the outcomes if `-o` selects structured output. `asSeenBy` defaults to this machine. */
export async function printOutcomes(
  outcomes: readonly CommandOutcome[],
  options: OutcomeOptions,
  session: Session,
  asSeenBy?: string,
): Promise<void> {
  if (!wantsData(options)) return;
  const choice = { output: options.output, headers: true };
  await session.list(outcomeView, outcomes, choice, asSeenBy === undefined ? {} : { asSeenBy });
}
