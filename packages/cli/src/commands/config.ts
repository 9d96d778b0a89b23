import { redact, redactJson } from "@berth/model";
import { AgentError } from "@berth/runtime/agent-error";
import { ignoredSettings, readConfigLayers } from "@berth/runtime/config/config-reader";
import { effectiveSettings, type Setting } from "@berth/runtime/config/effective-settings";
import type { Command } from "commander";
import { exitCodes } from "../core/exit-code.ts";
import { daemonConfigInit } from "../core/host-config.ts";
import { addHostOptions, addOutputOptions, type HostOptions, outputChoice } from "../core/options.ts";
import type { OutputChoice, Session } from "../core/session.ts";
import { addFleetOptions } from "../membership/fleet-options.ts";
import { type SettingOptions, setForFleet } from "../membership/fleet-setting.ts";
import type { ListView } from "../output/list-view.ts";
import { addOutcomeOption, wantsData } from "../output/outcomes.ts";

type Options = HostOptions & OutputChoice;

export function define(command: Command, session: Session): void {
  addHostOptions(addOutputOptions(command.command("show")))
    .summary("show each setting and its source")
    .description("Shows each setting and its source, without secrets.")
    .addHelpText("after", showHelp)
    .action(async (options: Options) => {
      const settings = await effectiveSettings(await daemonConfigInit(options, session));
      await session.list(settingView, settings, outputChoice(options));
    });
  addOutputOptions(command.command("check"))
    .summary("check the configuration for errors")
    .description("Checks files and variables; exits with 1 on errors.")
    .option("--config <file>", "configuration file (default: /etc/berth/config.yaml)")
    .action((options: Options) => check(options, session));
  const forFleet = (verb: string, summary: string, description: string) =>
    addFleetOptions(addOutcomeOption(command.command(verb)))
      .summary(summary)
      .description(description)
      .requiredOption("--fleet", "on every host; this needs the fleet key")
      .argument("<key>", "such as notify.mail, notify.webhook or notify.heartbeat");
  forFleet(
    "set",
    "change a setting of the whole fleet",
    "Changes a setting on every host whose own files do not set it.",
  )
    .argument("[value...]", "separate several addresses or webhooks with commas or spaces; `-` reads them from stdin")
    .option("--value-file <file>", "read the value from this file, which keeps a secret URL out of process lists")
    .action((key: string, words: string[], options: SettingOptions) => setForFleet(key, words, options, session));
  forFleet("unset", "remove a setting of the whole fleet", "Removes a setting of the fleet.").action(
    (key: string, options: SettingOptions) => setForFleet(key, undefined, options, session),
  );
}

const settingView: ListView<Setting> = {
  kind: "SettingList",
  columns: [
    { title: "KEY", cell: ({ key }) => key },
    { title: "SOURCE", cell: ({ source, from }) => from ?? source },
    { title: "VALUE", cell: ({ value }) => valueText(value) },
  ],
  name: ({ key }) => key,
  json: (setting) => setting,
};

function valueText(value: unknown): string {
  if (typeof value === "string" && value !== "") return redact(value);
  // A list can be the arguments of a command, where `password=...` is a secret and not a name.
  return redactJson(JSON.stringify(value), { thorough: true });
}

interface Problem {
  readonly file: string | null;
  readonly line: number | null;
  readonly column: number | null;
  readonly message: string;
}

const problemView: ListView<Problem> = {
  kind: "ConfigErrorList",
  columns: [],
  name: ({ file, line, message }) => (file === null ? message : `${file}:${line}`),
  json: (problem) => problem,
};

async function check(options: Options, session: Session): Promise<void> {
  let errors: readonly string[] = [];
  try {
    const init = await daemonConfigInit(options, session);
    const { layers, agent } = await readConfigLayers(init);
    const { startupFaults } = await import("@berth/agent/daemon/startup-faults");
    // The agent may be able to read a file that this user cannot.
    const { unchecked = [], faults = [] } = Object.groupBy(startupFaults(agent), ({ cause }) =>
      (cause as NodeJS.ErrnoException | undefined)?.code === "EACCES" ? "unchecked" : "faults",
    );
    for (const text of [...ignoredSettings(init, layers), ...unchecked.map(({ message }) => message)])
      session.note(`warning: ${text}.`, "yellow");
    if (faults.length > 0) throw new AgentError("CONFIG_INVALID", faults.map(({ message }) => message).join("\n"));
    const files = layers.flatMap(({ source, name }) => (source === "file" ? [name] : []));
    session.note(`The configuration is valid: ${files.join(", ") || "no file exists, so the defaults apply"}.`);
  } catch (error) {
    if (!(error instanceof AgentError && error.code === "CONFIG_INVALID")) throw error;
    errors = redact(error.message).split("\n");
    for (const text of errors) session.note(text);
    session.exitCode = exitCodes.error;
  }
  if (wantsData(options)) await session.list(problemView, errors.map(problemOf), outputChoice(options));
}

/** Errors about an environment variable or an unreadable file have no position. */
function problemOf(text: string): Problem {
  const [, file, line, column, message = text] = /^(.+?):(\d+):(\d+): (.*)$/.exec(text) ?? [];
  if (file === undefined) return { file: null, line: null, column: null, message };
  return { file, line: Number(line), column: Number(column), message };
}

const showHelp = `
These are the values for an agent started now, with this environment and these options. A running agent keeps those
that it started with. Pushed policy takes precedence over "policy": see \`berth policy status\`.
`;
