/** Passphrases for files with keys in them: from a person or from a file, and never from the command line, which every user can read. */
import { readFileSync } from "node:fs";
import type { Command } from "commander";
import { CliError } from "../cli-error.ts";
import type { Session } from "../session.ts";

export interface PassphraseOptions {
  readonly passphrase?: true;
  readonly passphraseFile?: string;
}

export function addPassphraseOptions(command: Command): Command {
  return command
    .option("--passphrase", "encrypt it with a passphrase, which is prompted for")
    .option("--passphrase-file <file>", "encrypt it with the passphrase in the first line of this file");
}

/** For a file that is written; undefined where its mode alone shall protect it. @throws CliError USAGE */
export async function newPassphrase(options: PassphraseOptions, session: Session): Promise<string | undefined> {
  const given = fromFile(options);
  if (given !== undefined || options.passphrase !== true) return given;
  const typed = await asked("Passphrase: ", session);
  if (typed === "") throw new CliError("USAGE", "the passphrase must not be empty");
  if ((await asked("Repeat the passphrase: ", session)) === typed) return typed;
  throw new CliError("USAGE", "the two passphrases differ: nothing was written");
}

/** For a file that is read. @throws CliError USAGE */
export async function oldPassphrase(options: PassphraseOptions, session: Session): Promise<string> {
  return fromFile(options) ?? (await asked("Passphrase: ", session));
}

function fromFile({ passphraseFile: file }: PassphraseOptions): string | undefined {
  if (file === undefined) return undefined;
  let line: string;
  try {
    line = readFileSync(file, "utf8").split(/\r?\n/, 1)[0] ?? "";
  } catch (error) {
    throw new CliError("USAGE", `--passphrase-file: ${file} cannot be read`, { cause: error });
  }
  if (line !== "") return line;
  throw new CliError("USAGE", `--passphrase-file: the first line of ${file} is empty`);
}

async function asked(question: string, { terminal }: Session): Promise<string> {
  if (terminal.person === undefined) {
    throw new CliError("USAGE", "there is no terminal to ask for the passphrase", {
      remedy: "Specify a file that contains it: --passphrase-file FILE",
    });
  }
  const answer = await terminal.person.ask(question, true);
  if (answer !== undefined) return answer;
  throw new CliError("USAGE", "no passphrase was entered: nothing was done");
}
