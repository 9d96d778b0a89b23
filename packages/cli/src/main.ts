import type { SandboxError } from "@berth/sandbox/sandbox-error";
import { type Command, CommanderError } from "commander";
import { CliError, type UnknownWord } from "./core/cli-error.ts";
import { type ExitCode, exitCodes } from "./core/exit-code.ts";
import { subCommand } from "./core/options.ts";
import { warnOfRepeatedOptions } from "./core/repeated-options.ts";
import { Session } from "./core/session.ts";
import { outputTerminal, processTerminal, type Terminal } from "./core/terminal.ts";
import { buildProgram } from "./program.ts";

/** `argv` is what follows `berth`. User errors and unreachable hypervisors go to stderr and never cause a rejection. */
export async function main(
  argv: readonly string[],
  terminal: Terminal = argv[0] === "check" || argv[0] === "status" ? outputTerminal() : processTerminal(),
): Promise<ExitCode> {
  const session: Session = new Session({
    terminal,
    run: (inner) => main(inner, terminal),
    wholeProgram: () => buildProgram(session, () => true),
  });
  // These commands have their own bundles without the other commands, so an argument such as a file named `plan` must
  // not load another command.
  const words = new Set(["check", "converge", "status", "dead-man"].includes(argv[0] ?? "") ? argv.slice(0, 1) : argv);
  let program: Command | undefined;
  try {
    program = await buildProgram(session, ({ name, alias = name }) => words.has(name) || words.has(alias));
    if (argv.length === 0) {
      session.note(program.helpInformation());
      return exitCodes.usage;
    }
    warnOfRepeatedOptions(program, session);
    await program.parseAsync([...argv], { from: "user" });
    return session.exitCode;
  } catch (error) {
    return await reportError(error, session, program === undefined ? undefined : invokedCommand(program, argv));
  }
}

function invokedCommand(program: Command, argv: readonly string[]): Command {
  let command = program;
  for (const word of argv) command = subCommand(command, word) ?? command;
  return command;
}

function nameOf(command: Command | undefined): string {
  if (command === undefined) return "berth";
  return command.parent === null ? command.name() : `${nameOf(command.parent)} ${command.name()}`;
}

/** Prints an expected error, with its remedy on a separate line, and returns the exit code. Rethrows other errors. */
async function reportError(error: unknown, session: Session, invoked: Command | undefined): Promise<ExitCode> {
  const command = nameOf(invoked);
  if (error instanceof CommanderError) return reportUsageError(error, session, invoked);
  if (isSandboxError(error)) return reportError(new CliError(error.code, error.message, error), session, invoked);
  if (error instanceof CliError) {
    printError(session, `${command}: ${error.message}`, error.remedy ?? (await suggestion(error.unknown)));
    if (error.code === "USAGE") session.note(`  See \`${command} --help\`.`);
    return error.exitCode;
  }
  if (isExpectedFailure(error)) {
    printError(
      session,
      `${command}: ${error.message} (${error.code})`,
      error.remedy ?? (isDenied(error.cause) ? deniedRemedy : undefined),
    );
    return exitCodeOfFailure[error.code] ?? exitCodes.error;
  }
  if (isDenied(error)) {
    printError(session, `${command}: permission denied for ${error.path}`, deniedRemedy);
    return exitCodes.error;
  }
  const mistake = error instanceof Error && "path" in error && "code" in error && pathMistakes[String(error.code)];
  if (!mistake) throw error;
  printError(session, `${command}: ${error.path}: ${mistake}`, "Check that path, or name another one.");
  return exitCodes.error;
}

const pathMistakes: Readonly<Record<string, string>> = {
  ENOENT: "it does not exist, or its directory does not",
  ENOTDIR: "a part of the path is not a directory",
  EISDIR: "it is a directory",
  ENAMETOOLONG: "the name is too long",
  ELOOP: "its symbolic links form a loop",
  EROFS: "the file system is read-only",
  ENOSPC: "the file system is full",
  EPERM: "the file system does not permit that",
};

const deniedRemedy = "Run it as root, or check the permissions of that path.";

function isDenied(error: unknown): error is Error & { path: string } {
  return error instanceof Error && "path" in error && "code" in error && error.code === "EACCES";
}

async function suggestion(unknown: UnknownWord | undefined): Promise<string | undefined> {
  if (unknown === undefined) return undefined;
  const { closestWord } = await import("@berth/policy");
  const near = closestWord(unknown.word, unknown.known);
  return near === undefined ? undefined : `Did you mean ${near}?`;
}

/** Agent error codes that have their own exit code. All others exit with `exitCodes.error`. */
const exitCodeOfFailure: Readonly<Record<string, ExitCode>> = {
  AGENT_UNREACHABLE: exitCodes.agentUnreachable,
  NOT_AUTHORISED: exitCodes.notAuthorised,
  NOT_FOUND: exitCodes.notFound,
  REFUSED: exitCodes.refusedForSafety,
};

/** Expected I/O failures are AgentErrors with a stable code. Any other error is a bug and must surface as one. */
function isExpectedFailure(error: unknown): error is Error & { code: string; remedy?: string } {
  return error instanceof Error && error.name === "AgentError" && "code" in error;
}

/** Compares the name, so that other commands need not load the class. */
function isSandboxError(error: unknown): error is SandboxError {
  return error instanceof Error && error.name === "SandboxError";
}

function reportUsageError(error: CommanderError, session: Session, invoked: Command | undefined): ExitCode {
  // Commander also throws for `--help` and `--version`.
  if (error.exitCode === 0) return exitCodes.fine;
  const command = nameOf(invoked);
  if (error.code === "commander.help") {
    // A required subcommand is missing, or help was requested for an unknown command.
    session.note((invoked?.helpInformation() ?? "").trimEnd());
    return exitCodes.usage;
  }
  const [first = "", ...more] = error.message.replace(/^error: /, "").split("\n");
  const hint = more.join(" ").replace(/^\(Did you mean (.*)\?\)$/, "Did you mean $1?");
  printError(session, `${command}: ${first}`, hint === "" ? undefined : hint);
  session.note(`  See \`${command} --help\`.`);
  return exitCodes.usage;
}

function printError(session: Session, message: string, remedy: string | undefined): void {
  session.note(message);
  if (remedy !== undefined) session.note(`  ${remedy}`);
}
