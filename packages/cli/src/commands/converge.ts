import type { Command } from "commander";
import { runPass } from "../converge/pass-command.ts";
import { addOutputOptions, addPassOptions, type PassOptions, repeated } from "../core/options.ts";
import type { OutputChoice, Session } from "../core/session.ts";
import { passColumns, planColumns } from "../views/pass-view.ts";

interface Options extends PassOptions, OutputChoice {
  readonly file?: readonly string[];
  readonly dryRun?: true;
  /** False with `-K`. */
  readonly lock: boolean;
  readonly inform?: true;
  readonly verbose?: true;
}

export function define(command: Command, session: Session): void {
  command
    .argument("[file...]", "policy files (default: the configured policy)")
    .option("-f, --file <file>", "policy file; the same as the argument", repeated)
    .option("-n, --dry-run", "show what would change, without changing anything")
    .option("-K, --no-lock", "evaluate every promise, ignoring ifelapsed")
    .option("-I, --inform", "report each repair as it is made")
    .option("-v, --verbose", "report how each state is reached");
  addPassOptions(addOutputOptions(command))
    .addHelpText("after", help)
    .action((files: string[], options: Options) => converge(files, options, session));
}

async function converge(files: readonly string[], options: Options, session: Session): Promise<void> {
  const dryRun = options.dryRun === true;
  await runPass(
    {
      files: [...(options.file ?? []), ...files],
      options,
      dryRun,
      ignoreLocks: !options.lock,
      verbosity: options.verbose === true ? "verbose" : options.inform === true ? "inform" : "quiet",
      columns: dryRun ? planColumns : passColumns,
      printReports: true,
    },
    session,
  );
}

const help = `
Prints what was changed; with nothing to do it prints nothing and exits 0. A failed promise is reported with its
location, cause and remedy, and makes the exit code 1. Guests that no policy promises are never touched.

As with cf-agent: berth converge -KI -D web -f site.cf
Unlike cf-agent, -n changes nothing at all.
`;
