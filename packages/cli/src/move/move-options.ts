import type { MoveTuning } from "@berth/runtime/config/move-settings";
import type { Command } from "commander";
import { CliError } from "../cli-error.ts";
import { choiceOption } from "../options.ts";
import { parsePeriod } from "../period.ts";

export interface MoveOptions {
  readonly dryRun?: true;
  readonly bandwidth?: string;
  readonly maxPause?: string;
  readonly autoConverge?: "on" | "off";
  readonly postCopyAfter?: string;
  readonly progress: "text" | "json";
}

/** What is left out is as the owner's configuration says. */
export function addMoveOptions(command: Command): Command {
  return command
    .option("-n, --dry-run", "only say how each guest would go")
    .option("--bandwidth <mib>", "MiB/s at most, for memory and for each disk; 0: no limit")
    .option("--max-pause <ms>", "how long a guest may stand still for the last of its memory")
    .addOption(choiceOption("--auto-converge <switch>", "slow down a guest that outruns the link", ["on", "off"]))
    .option("--post-copy-after <period>", "then it runs there and its memory follows; a failure costs a boot")
    .addOption(
      choiceOption("--progress <format>", "json: one object a line on stdout", ["text", "json"]).default("text"),
    );
}

/** @throws CliError USAGE */
export function tuningOf({ bandwidth, maxPause, autoConverge, postCopyAfter }: MoveOptions): Partial<MoveTuning> {
  return {
    ...(bandwidth !== undefined && { bandwidth: wholeNumber("--bandwidth", bandwidth, 0, 1_000_000) }),
    ...(maxPause !== undefined && { maxPauseMs: wholeNumber("--max-pause", maxPause, 1, 60_000) }),
    ...(autoConverge !== undefined && { autoConverge: autoConverge === "on" }),
    ...(postCopyAfter !== undefined && { postCopyAfter: parsePeriod("--post-copy-after", postCopyAfter) }),
  };
}

function wholeNumber(option: string, text: string, least: number, most: number): number {
  if (/^\d+$/.test(text) && Number(text) >= least && Number(text) <= most) return Number(text);
  throw new CliError("USAGE", `${option}: "${text}" is not a whole number from ${least} to ${most}`);
}
