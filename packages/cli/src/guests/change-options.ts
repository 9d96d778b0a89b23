import type { Command } from "commander";
import { CliError } from "../core/cli-error.ts";
import { addConfirmOption } from "../core/confirm.ts";
import { addOperatorOption } from "../core/operation.ts";
import { addDryRunOption } from "../core/options.ts";
import { addFleetOptions } from "../membership/fleet-options.ts";
import { addOutcomeOption } from "../output/outcomes.ts";

export function addPlanOption(command: Command): Command {
  return command.option("--plan <token>", "do only what the dry run that printed this token has shown");
}

/** The options of every command that edits a guest's promise. */
export function addChangeOptions(command: Command): Command {
  addPlanOption(addDryRunOption(command)).option("--timeout <period>", "how long to wait for the hosts", "5m");
  return addFleetOptions(addOutcomeOption(addOperatorOption(addConfirmOption(command))));
}

/** @throws CliError USAGE unless exactly one of these options is given */
export function oneOf<Name extends string>(
  options: Partial<Record<NoInfer<Name>, unknown>>,
  ...names: readonly Name[]
): Name {
  const [given, ...more] = names.filter((name) => options[name] !== undefined);
  if (given !== undefined && more.length === 0) return given;
  throw new CliError("USAGE", `give exactly one of ${names.map((name) => `--${name}`).join(", ")}`);
}
