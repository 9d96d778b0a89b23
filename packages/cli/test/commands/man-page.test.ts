import type { Command } from "commander";
import { expect, it } from "vitest";
import { Session } from "../../src/core/session.ts";
import { processTerminal } from "../../src/core/terminal.ts";
import { buildProgram } from "../../src/program.ts";
import { run } from "../support/terminal-double.ts";

const below = (command: Command): Command[] => command.commands.flatMap((child) => [child, ...below(child)]);

it("documents every command and option, and escapes text that roff would interpret", async () => {
  const wholeProgram = (): Promise<Command> => buildProgram(session, () => true);
  const session = new Session({ terminal: processTerminal(), run: async () => 0, wholeProgram });
  const { stdout } = await run(["man-page"]);
  const sections = stdout.replaceAll("\\-", "-").split(/^\.S[SH] /m);
  for (const command of below(await wholeProgram())) {
    const help = command.createHelp();
    if (command.parent?.parent && !help.visibleCommands(command.parent).includes(command)) continue;
    const section = sections.find((text) => text.startsWith(`"${help.commandUsage(command)}"`));
    expect(section, help.commandUsage(command)).toBeDefined();
    for (const { flags, hidden } of command.options) if (!hidden) expect(section).toContain(`\\fB${flags}\\fR`);
  }
  expect(stdout).toContain("64 invalid command line");
  expect(stdout.match(/^['.](?!(?:\\"|TH|SH|SS|TP|PP|BR|nf|fi|nh|ad)(?: |$)).*|[^\n -~]/gm)).toBeNull();
}, 60_000);
