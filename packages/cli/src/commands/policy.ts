import { resolve } from "node:path";
import { type Command, Option } from "commander";
import { CliError } from "../core/cli-error.ts";
import { addOutputOptions } from "../core/options.ts";
import type { OutputChoice, Session } from "../core/session.ts";
import { addFleetOptions, type FleetOptions } from "../membership/fleet-options.ts";
import { addOutcomeOption, type OutcomeOptions } from "../output/outcomes.ts";
import { diff, log } from "../policy/history.ts";
import { type PushOptions, push, rollBack } from "../policy/push.ts";
import { type StatusOptions, status } from "../policy/rollout-status.ts";
import { addSignOptions, type SignOptions } from "../policy/sign.ts";
import { edit, pull } from "../policy/working-copy.ts";

export function define(command: Command, session: Session): void {
  addSignOptions(command.command("push").argument("[path]", "a policy file, or a directory that contains promises.cf"))
    .summary("deploy a policy to every host of the fleet")
    .description("Deploys a policy to every host of the fleet. Without a path, it deploys this host's policy file.")
    .option("--first <host>", "deploy to this host only, as a canary")
    .addOption(new Option("--rest", "deploy the canary policy to all remaining hosts").conflicts("first"))
    .option("--force", "push even if that undoes changes which these files do not have")
    .addHelpText("after", pushHelp)
    .action((path: string | undefined, options: PushOptions) => push(path, options, session));
  addFleetOptions(addOutputOptions(command.command("status")))
    .summary("show which policy each host follows")
    .description("Shows which pushed policy each host follows, and why a host does not follow the newest.")
    .option("--detailed-exitcode", "exit 2 while a host does not follow the newest one")
    .action((options: StatusOptions) => status(options, session));
  addFleetOptions(
    addOutcomeOption(command.command("pull").argument("<directory>", "a directory that does not exist yet")),
  )
    .summary("copy the newest pushed policy into a directory")
    .description("Copies the newest pushed policy into a directory.")
    .action((directory: string, options: FleetOptions & OutcomeOptions) => pull(resolve(directory), options, session));
  addSignOptions(command.command("edit").argument("[file]", "a file of the policy (default: its main file)"))
    .summary("edit the newest policy, and deploy the result")
    .description("Opens the newest pushed policy in $VISUAL or $EDITOR, and deploys the result.")
    .action((file: string | undefined, options: SignOptions) => edit(file, options, session));
  addFleetOptions(
    addOutputOptions(command.command("diff").argument("[policy...]", "up to two paths or policy numbers")),
  )
    .summary("show the differences between two policies")
    .description(
      "Shows what a push of a path would change, what the policy with a number changed, or how two policies differ.",
    )
    .action((named: string[], options: FleetOptions & OutputChoice) => diff(named, options, session));
  addFleetOptions(addOutputOptions(command.command("log")))
    .summary("list the pushed policies")
    .description("Lists the pushed policies that this host has, newest first.")
    .action((options: FleetOptions & OutputChoice) => log(options, session));
  addSignOptions(command.command("rollback"))
    .summary("roll back to an earlier policy")
    .description("Deploys an earlier policy to every host again, under a new number.")
    .addOption(
      new Option("--to <number>", "policy number; 0: each host's own files (default: the previous policy)").argParser(
        number,
      ),
    )
    .action((options: SignOptions & { readonly to?: number }) => rollBack(options, session));
}

function number(text: string): number {
  if (/^\d{1,9}$/.test(text)) return Number(text);
  throw new CliError("USAGE", `--to: "${text}" is not a policy number`);
}

const pushHelp = `
It needs the fleet key, or a signer with sign_for_members. It is refused (exit code 6) if it would undo a later change.
A file is sent with the files that it reads in and below its directory; a directory is sent whole.
Each host's own policy files are left unchanged, and apply again after \`berth policy rollback --to 0\`.
In a terminal it first lists what would stop, move or change, and asks for confirmation. Scripts are not prompted.
  berth policy push site.cf --dry-run             only that list
  berth policy push site.cf --first h2 --wait     try it on one host
  berth policy push --rest --wait                 then on all
`;
