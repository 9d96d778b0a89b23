import type { MoveTuning } from "@berth/runtime/config/move-settings";
import type { Command } from "commander";
import { CliError } from "../core/cli-error.ts";
import { choiceOption } from "../core/options.ts";
import { parsePeriod } from "../core/period.ts";

export interface MoveOptions {
  readonly dryRun?: true;
  readonly bandwidth?: string;
  readonly maxPause?: string;
  readonly autoConverge?: "on" | "off";
  readonly postCopyAfter?: string;
  readonly progress: "text" | "json";
}

export function addMoveOptions(command: Command): Command {
  return command
    .option("-n, --dry-run", "only show how each guest would move")
    .option("--bandwidth <mib>", "bandwidth limit in MiB/s, for memory and for each disk; 0: no limit")
    .option("--max-pause <ms>", "longest acceptable downtime at the end of a migration")
    .addOption(
      choiceOption(
        "--auto-converge <switch>",
        "throttle a guest that changes its memory faster than it can be copied",
        ["on", "off"],
      ),
    )
    .option("--post-copy-after <period>", "switch to post-copy after this period; a failure then restarts the guest")
    .addOption(
      choiceOption("--progress <format>", "json: one object per line on stdout", ["text", "json"]).default("text"),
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

function wholeNumber(option: string, text: string, min: number, max: number): number {
  if (/^\d+$/.test(text) && Number(text) >= min && Number(text) <= max) return Number(text);
  throw new CliError("USAGE", `${option}: "${text}" is not a whole number from ${min} to ${max}`);
}
