/** Passphrases come from a prompt or a file, never from the command line, which every user can read. */

import { readBytes, readFailure } from "@berth/runtime/state/read-file";
import { decodeSecret } from "@berth/runtime/state/stored-text";
import type { Command } from "commander";
import { CliError } from "../core/cli-error.ts";
import type { Session } from "../core/session.ts";

export interface PassphraseOptions {
  readonly passphrase?: true;
  readonly passphraseFile?: string;
}

export function addPassphraseOptions(command: Command): Command {
  return command
    .option("--passphrase", "encrypt it with a passphrase, which is prompted for")
    .option("--passphrase-file <file>", "encrypt it with the passphrase in the first line of this file");
}

/** Returns undefined if only the file's permissions are to protect it. @throws CliError USAGE */
export async function newPassphrase(options: PassphraseOptions, session: Session): Promise<string | undefined> {
  const given = fromFile(options)?.[0];
  if (given === "") throw emptyFile(options);
  if (given !== undefined || options.passphrase !== true) return given;
  const typed = await promptHidden("Passphrase: ", session);
  if (typed === "") throw new CliError("USAGE", "the passphrase must not be empty");
  if ((await promptHidden("Repeat the passphrase: ", session)) === typed) return typed;
  throw new CliError("USAGE", "the two passphrases differ: nothing was written");
}

/** Returns the candidate passphrases for decrypting an existing file. @throws CliError USAGE */
export async function oldPassphrase(options: PassphraseOptions, session: Session): Promise<readonly string[]> {
  const candidates = fromFile(options)?.filter((candidate) => candidate !== "");
  if (candidates?.length === 0) throw emptyFile(options);
  return candidates ?? [await promptHidden("Passphrase: ", session)];
}

/**
 * Returns the file's first line in two decodings: the current one, and plain UTF-8 including any byte order mark.
 * Releases up to 0.2.0+500fbbe used the latter, and their encrypted files must still open.
 */
function fromFile({ passphraseFile: file }: PassphraseOptions): readonly string[] | undefined {
  if (file === undefined) return undefined;
  let bytes: Buffer;
  try {
    bytes = readBytes(file, "secret", { allowPipe: true });
  } catch (error) {
    throw new CliError("USAGE", `--passphrase-file: ${file} cannot be read: ${readFailure(error)}`, { cause: error });
  }
  return [decodeSecret(bytes), bytes.toString("utf8")].map((text) => text.split(/\r?\n/, 1)[0] ?? "");
}

function emptyFile({ passphraseFile }: PassphraseOptions): CliError {
  return new CliError("USAGE", `--passphrase-file: the first line of ${passphraseFile} is empty`);
}

async function promptHidden(question: string, { terminal }: Session): Promise<string> {
  if (terminal.prompter === undefined) {
    throw new CliError("USAGE", "there is no terminal to ask for the passphrase", {
      remedy: "Specify a file that contains it: --passphrase-file FILE",
    });
  }
  const answer = await terminal.prompter.ask(question, true);
  if (answer !== undefined) return answer;
  throw new CliError("USAGE", "no passphrase was entered: nothing was done");
}
