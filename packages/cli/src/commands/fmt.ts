import { readdirSync, realpathSync, statSync } from "node:fs";
import { join } from "node:path";
import { formatCount } from "@berth/model";
import { decodeText } from "@berth/runtime/process/decoded-text";
import { writeFileAtomically } from "@berth/runtime/state/atomic-file";
import { readBytes, readFailure } from "@berth/runtime/state/read-file";
import type { Command } from "commander";
import { CliError } from "../core/cli-error.ts";
import { exitCodes } from "../core/exit-code.ts";
import type { Session } from "../core/session.ts";
import type { ListView } from "../output/list-view.ts";
import { addOutcomeOption, type OutcomeOptions, wantsData } from "../output/outcomes.ts";
import { renderDiagnostics } from "../policy/findings.ts";

interface Options extends OutcomeOptions {
  readonly check?: true;
}

export function define(command: Command, session: Session): void {
  addOutcomeOption(command)
    .argument("<path...>", "policy files, or directories to search for .cf files")
    .option("--check", "write nothing; list the files that would change and exit 1")
    .addHelpText("after", help)
    .action((paths: string[], options: Options) => format(paths, options, session));
}

async function format(paths: readonly string[], options: Options, session: Session): Promise<void> {
  const { check, output } = options;
  const files = [...new Set(paths.flatMap(filesOf))];
  if (files.length === 0) throw new CliError("NOT_FOUND", `there is no .cf file in ${paths.join(", ")}`);
  const outcomes: FormattedFile[] = [];
  for (const file of files) {
    const outcome = await formatFile(file, check === true, session);
    outcomes.push({ file, outcome });
    if (outcome === "changed" && !wantsData(options)) session.data(`${file}\n`);
  }
  if (wantsData(options)) await session.list(formatView, outcomes, { output, headers: true });
  const [changed, failed] = [countOf(outcomes, "changed"), countOf(outcomes, "failed")];
  const what = check === true ? "would change" : "changed";
  const broken = failed === 0 ? "" : `, ${failed} skipped`;
  session.note(`${formatCount(files.length, "file")}: ${changed} ${what}${broken}`);
  if (failed > 0 || (check === true && changed > 0)) session.exitCode = exitCodes.error;
}

interface FormattedFile {
  readonly file: string;
  /** With `--check`, `changed` means that the file would change. */
  readonly outcome: "same" | "changed" | "failed";
}

const formatView: ListView<FormattedFile> = {
  kind: "FormatList",
  columns: [],
  name: ({ file }) => file,
  json: ({ file, outcome }) => ({ file, outcome }),
};

function countOf(outcomes: readonly FormattedFile[], wanted: FormattedFile["outcome"]): number {
  return outcomes.filter(({ outcome }) => outcome === wanted).length;
}

async function formatFile(file: string, isCheck: boolean, session: Session): Promise<FormattedFile["outcome"]> {
  const { formatPolicy } = await import("@berth/policy");
  const decoded = decodeText(readPolicyBytes(file));
  if (!decoded.ok || decoded.encoding !== "UTF-8") {
    const why = decoded.ok ? `it is encoded in ${decoded.encoding}; save it as UTF-8` : decoded.error;
    session.note(`${file}: skipped: ${why}`);
    return "failed";
  }
  const { text } = decoded;
  const result = formatPolicy(text, file);
  if (result.kind === "broken") {
    session.note((await renderDiagnostics(result.diagnostics, new Map([[file, text]]))).trimEnd());
    return "failed";
  }
  if (result.kind === "unsafe") {
    session.note(`${file}: skipped: formatting would change its meaning`);
    return "failed";
  }
  if (result.text === text) return "same";
  if (!isCheck) replaceFile(file, result.text);
  return "changed";
}

function filesOf(path: string): readonly string[] {
  const status = statSync(path, { throwIfNoEntry: false });
  if (status === undefined) throw new CliError("NOT_FOUND", `${path} does not exist`);
  if (!status.isDirectory()) return [path];
  const names = readdirSync(path, { withFileTypes: true }).filter(({ name }) => !name.startsWith("."));
  return names.flatMap((entry) => {
    const inner = join(path, entry.name);
    if (entry.isDirectory()) return filesOf(inner);
    return entry.isFile() && entry.name.endsWith(".cf") ? [inner] : [];
  });
}

function readPolicyBytes(file: string): Uint8Array {
  try {
    return readBytes(file, "policy", { allowPipe: true });
  } catch (error) {
    throw new CliError("NOT_FOUND", `${file} cannot be read: ${readFailure(error)}`, { cause: error });
  }
}

/** Replaces a file atomically, preserving its owner and mode, and any symbolic link to it. */
function replaceFile(file: string, text: string): void {
  const path = realpathSync(file);
  const { mode, uid, gid } = statSync(path);
  const draft = `${path}.fmt-${process.pid}`;
  try {
    writeFileAtomically(path, text, { sync: "file", draft, permissions: { mode: mode & 0o7777, owner: { uid, gid } } });
  } catch (error) {
    throw new CliError("NOT_FOUND", `${file} cannot be written: ${(error as Error).message}`, {
      cause: error,
      exitCode: exitCodes.error,
    });
  }
}

const help = `
Puts blocks, headings, guards and promises on separate lines, and aligns names and arrows. Comments, quoted strings
and line breaks within a promise are preserved. The meaning of a policy never changes, and a file with errors
is skipped.
  berth fmt /etc/berth/policy
  berth fmt --check site.cf          in CI or a pre-commit hook
`;
