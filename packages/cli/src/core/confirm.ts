/** Confirmation prompts for operator actions. Scripts cannot answer a prompt, so their commands count as confirmed. */
import type { Command } from "commander";
import { CliError } from "./cli-error.ts";
import type { Session } from "./session.ts";

export interface ConfirmOptions {
  readonly yes?: true;
}

export function addConfirmOption(command: Command): Command {
  return command.option("-y, --yes", "do not ask for confirmation");
}

/** Prints the consequences in `sentences` first. @throws CliError REFUSED unless the operator answers yes */
export async function confirmAction(
  sentences: readonly string[],
  { yes }: ConfirmOptions,
  session: Session,
): Promise<void> {
  const { terminal } = session;
  if (terminal.prompter === undefined) return;
  for (const sentence of sentences) session.note(sentence);
  if (yes === true) return;
  const answer = await terminal.prompter.ask("Go on? [y/N] ");
  if (/^\s*(y|yes)\s*$/i.test(answer ?? "")) return;
  throw new CliError("REFUSED", "not confirmed: nothing was done");
}

/** For the loss of data, which a script must confirm with `--yes` too. @throws CliError REFUSED */
export async function confirmLoss(
  sentences: readonly string[],
  options: ConfirmOptions,
  session: Session,
): Promise<void> {
  for (const sentence of sentences) session.note(sentence);
  if (options.yes !== true && session.terminal.prompter === undefined)
    throw new CliError("REFUSED", "not confirmed: nothing was done", {
      remedy: "This cannot be undone, so a script must pass --yes.",
    });
  await confirmAction([], options, session);
}

const countdownSeconds = 20;

/**
 * Confirmation for a command that an earlier release ran without a question. A deployment job can have a terminal
 * (`ssh -tt`), so the command proceeds after a countdown. A key stops the countdown and leaves the usual question.
 */
export async function confirmOrProceed(
  sentences: readonly string[],
  options: ConfirmOptions,
  session: Session,
): Promise<void> {
  const { prompter: person } = session.terminal;
  if (person === undefined) return;
  for (const sentence of sentences) session.note(sentence);
  if (options.yes !== true && (await person.countDown(countdownSeconds))) await confirmAction([], options, session);
}

export function abbreviateList(names: readonly string[], max = 8): string {
  return names.length <= max ? names.join(", ") : `${names.slice(0, max).join(", ")} and ${names.length - max} more`;
}

/** The name must be repeated in `--i-have-fenced`, so no host is declared dead by accident. @throws CliError USAGE */
export function requireFenced(host: string, fenced: readonly (string | undefined)[] = []): void {
  if (fenced.includes(host)) return;
  throw new CliError(
    "USAGE",
    `--i-have-fenced ${host} is required: it confirms that you have verified that ${host} is off`,
    {
      remedy: `Cut its power, or verify that it has none. If ${host} still runs its guests, the result is split brain.`,
    },
  );
}
