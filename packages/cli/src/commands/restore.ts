import type { CommandOf } from "@berth/agent/commands/command-table";
import type { Command } from "commander";
import {
  addChoiceOptions,
  addSourceOptions,
  type ChoiceOptions,
  readChoice,
  readSource,
  type SourceOptions,
} from "../backups/source-options.ts";
import { connect } from "../core/agent-session.ts";
import { CliError } from "../core/cli-error.ts";
import { confirmAction, confirmLoss } from "../core/confirm.ts";
import { parseGuest } from "../core/resource-name.ts";
import type { Session } from "../core/session.ts";
import { addChangeOptions } from "../guests/change-options.ts";
import { asOwnError } from "../guests/fleet-access.ts";
import { requireGuestName, requireHostClass } from "../guests/guest-options.ts";
import { awaitStart } from "../guests/guest-power.ts";
import { type JobOptions, runJob } from "../guests/run-job.ts";
import { GuestResults } from "../guests/several-guests.ts";
import { printOutcomes } from "../output/outcomes.ts";

interface Options extends JobOptions, SourceOptions, ChoiceOptions {
  readonly keptDisks?: true;
  readonly undo?: true;
  readonly as?: string;
  readonly pool?: string;
  readonly host?: string;
  readonly all?: true;
}

export function define(command: Command, session: Session): void {
  addChoiceOptions(command.argument("[guest]", "guest/NAME or NAME, also of a deleted guest"))
    .option("--kept-disks", "with --id: promise it again on the disks that it has kept, instead of using a backup")
    .option("--undo", "return to the disks, snapshots and firmware state that it had before its last restore")
    .option("--as <name>", "restore a copy beside the guest, with its own identity and its links down")
    .option("--pool <name>", "the pool of the new disks (default: where the old ones are)")
    .option("--host <class>", "hosts that may run a guest which policy does not promise (default: as before)")
    .option("--all", "restore every promised guest whose disks are lost, by priority, or refresh every spare copy");
  addChangeOptions(addSourceOptions(command))
    .addHelpText("after", help)
    .action((text: string | undefined, options: Options) => restore(text, options, session));
}

async function restore(text: string | undefined, options: Options, session: Session): Promise<void> {
  const { backup, id, keptDisks, undo, as, pool, host: hostClass, all } = options;
  if ((text === undefined) !== (all === true)) throw new CliError("USAGE", "give either a guest or --all");
  if (all && (backup ?? id ?? keptDisks ?? undo ?? as ?? hostClass ?? options.plan) !== undefined)
    throw new CliError("USAGE", "--all cannot be combined with --backup, --id, --undo, --as, --host or --plan");
  if (as !== undefined) requireGuestName(as);
  if (hostClass !== undefined) requireHostClass(hostClass);
  const request = {
    kind: "restore",
    ...readChoice(options, session),
    kept_disks: keptDisks,
    undo,
    as,
    pool,
    host_class: hostClass,
    ...(await readSource(options)),
  } as const;
  if (text === undefined) return restoreAll(request, options, session);
  const guest = parseGuest(text);
  // The job's own pushes would otherwise each print an outcome.
  const job = await runJob({ ...request, guest }, { ...options, output: "table" }, session, async (plan) => {
    if (!options.dryRun)
      await (keptDisks || plan.steps[1] === "policy" ? confirmAction : confirmLoss)([], options, session);
  });
  if (options.dryRun) return;
  const { host, steps } = job;
  if (steps.length > 0) session.note(undo ? `The restore of ${guest} is undone.` : `${as ?? guest} is restored.`);
  if (steps.includes("start") && !steps.includes("delete-copy"))
    await awaitStart({ guest, id: job.id }, options.timeout, await connect(options, session), session);
  await printOutcomes(
    [
      {
        act: "restore",
        target: `guest/${as ?? guest}`,
        outcome: steps.length > 0 ? "done" : "unchanged",
        details: { host },
      },
    ],
    options,
    session,
  );
}

async function restoreAll(request: Omit<CommandOf<"restore">, "guest">, options: Options, session: Session) {
  const client = await connect(options, session);
  const { from, key } = request;
  const fleet = key && { fleet: key.fleet, foundingKey: key.foundingKey };
  const { items: backups } = await client.backupList({ from, fleet }).catch(asOwnError);
  const { items: promised } = await client.backupCoverage();
  const backedUp = new Set(backups.map((each) => each.renamed_to ?? each.guest));
  // A renamed guest that has lost its record knows only its tag.
  for (const { guest, id } of promised)
    if (id && backups.some((each) => each.guest_id?.startsWith(id))) backedUp.add(guest);
  const hasBackup = (guest: string) => backedUp.has(guest);
  for (const guest of backedUp)
    if (!promised.some((each) => each.guest === guest))
      session.note(`Policy does not promise ${guest}. If it was not deleted, restore it by its name.`);
  for (const { guest } of promised) if (!hasBackup(guest)) session.note(`warning: ${guest} has no backup.`, "yellow");
  if (!options.dryRun)
    await confirmAction(
      ["Each guest whose disks are lost, and each copy from another fleet that has never run, gets new disks."],
      options,
      session,
    );
  const outcomes: Parameters<typeof printOutcomes>[0][number][] = [];
  const guests = promised.map(({ guest }) => guest).filter(hasBackup);
  const results = new GuestResults(session, false);
  await results.forEach(guests, async (guest) => {
    const { steps } = await runJob(
      { ...request, guest, if_lost: true },
      { ...options, output: "table", isOneOfMany: true },
      session,
    );
    outcomes.push({ act: "restore", target: `guest/${guest}`, outcome: steps.length > 0 ? "done" : "unchanged" });
  });
  if (!options.dryRun) await printOutcomes(outcomes, options, session);
  const waiting = results.failed;
  if (waiting !== undefined)
    throw new CliError("REFUSED", `these guests were not restored: ${waiting}`, {
      remedy:
        "Fix what is named above and repeat the command. With this fleet's own backups, `berth restore GUEST` also replaces disks that have survived.",
    });
}

const help = `
The backup is verified and copied to new disks first. Only then is the guest shut down and switched to them. Its old
disks and firmware state are kept. A guest from another fleet stays off until \`berth start\`.
`;
