/** The options of `berth set` that change only a promise. */
import { type Settings, settingsSchema } from "@berth/agent/jobs/policy-edits/settings-edit";
import type { Command } from "commander";
import { listed, repeated } from "../core/options.ts";
import { parsePeriod } from "../core/period.ts";
import { parseGuest } from "../core/resource-name.ts";
import { usage } from "./option-errors.ts";

/** False after the option's `--no-` form. */
type List = readonly string[] | false;

export interface SettingOptions {
  readonly note?: string;
  readonly label?: readonly string[];
  readonly removeLabel?: readonly string[];
  readonly protect?: boolean;
  readonly priority?: string;
  readonly after?: List;
  readonly apart?: List;
  readonly with?: List;
  readonly prefer?: List;
  readonly link?: readonly string[];
  readonly backupEvery?: string;
  readonly shutdownTimeout?: string | false;
}

const clearable = (text: string, before?: List) => listed(text, before || []);

export function addSettingOptions(command: Command): Command {
  return command
    .option("--note <text>", "a note beside it; an empty one removes it")
    .option("--label <labels>", "add labels, by which commands select guests", listed)
    .option("--remove-label <labels>", "remove labels", listed)
    .option("--protect", "refuse its deletion, a restore in place and the revert to a snapshot")
    .option("--no-protect", "end that")
    .option("--priority <number>", "from 0 to 99; higher ones are placed and started first")
    .option("--after <guests>", "start it after these guests", clearable)
    .option("--no-after", "start it without waiting")
    .option("--apart <groups>", "keep it on another host than these guests or groups", clearable)
    .option("--no-apart", "end that")
    .option("--with <groups>", "keep it on the host of these guests or groups", clearable)
    .option("--no-with", "end that")
    .option("--prefer <class>", "prefer such hosts; may be repeated", (text, before?: List) =>
      repeated(text, before || []),
    )
    .option("--no-prefer", "end that")
    .option("--link <state>", "up or down: plug or unplug its interfaces, or one as in MAC=down", listed)
    .option("--backup-every <period>", "how often it is backed up, from 15m to 24h")
    .option("--shutdown-timeout <period>", "how long it may take to shut down before it is powered off")
    .option("--no-shutdown-timeout", "use its host's setting");
}

const optionNames: Readonly<Record<string, string>> = { labels: "label", remove_labels: "remove-label", links: "link" };

/** @throws CliError USAGE */
export function readSettings(options: SettingOptions): Settings {
  const list = (given: List | undefined) => (given === false ? [] : given);
  const { priority, shutdownTimeout: timeout } = options;
  const { data, error } = settingsSchema.safeParse({
    note: options.note,
    labels: options.label,
    remove_labels: options.removeLabel,
    protect: options.protect,
    priority: priority === undefined ? undefined : parsePriority(priority),
    after: list(options.after)?.map(parseGuest),
    apart: list(options.apart),
    with: list(options.with),
    prefer: list(options.prefer),
    links: options.link?.map(parseLink),
    backup_every: options.backupEvery,
    shutdown_timeout:
      timeout === false ? null : timeout === undefined ? undefined : parsePeriod("--shutdown-timeout", timeout),
  });
  if (error === undefined) return data;
  const [field, message] = [String(error.issues[0]?.path[0]), error.issues[0]?.message];
  throw usage(`--${optionNames[field] ?? field.replace("_", "-")}: ${message}`, "See `berth set --help`.");
}

function parsePriority(text: string): number {
  if (/^\d\d?$/.test(text)) return Number(text);
  throw usage(`--priority ${text} is not valid`, "Give a whole number from 0 to 99.");
}

function parseLink(text: string) {
  const [, mac, state] = /^(?:(.+)=)?(up|down)$/.exec(text) ?? [];
  if (state !== undefined) return { mac, up: state === "up" };
  throw usage(`--link ${text} is not valid`, "Give up or down, or for one interface 52:54:00:12:34:56=down.");
}
