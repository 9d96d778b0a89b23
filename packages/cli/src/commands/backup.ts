import type { BackupItem } from "@berth/agent/status/items/backup-items";
import { formatBytes } from "@berth/model";
import { AgentError } from "@berth/runtime/agent-error";
import type { Command } from "commander";
import type { FileOptions } from "../backups/backup-files.ts";
import type { SetupOptions } from "../backups/set-up.ts";
import {
  addChoiceOptions,
  addSourceOptions,
  type ChoiceOptions,
  readChoice,
  readSource,
  type SourceOptions,
} from "../backups/source-options.ts";
import { type AgentOptions, addAgentOptions, connect } from "../core/agent-session.ts";
import { CliError } from "../core/cli-error.ts";
import { confirmLoss } from "../core/confirm.ts";
import { addOutputOptions, outputChoice } from "../core/options.ts";
import { parsePeriod } from "../core/period.ts";
import { parseGuest } from "../core/resource-name.ts";
import type { OutputChoice, Session } from "../core/session.ts";
import { addChangeOptions } from "../guests/change-options.ts";
import { asOwnError } from "../guests/fleet-access.ts";
import { type JobOptions, runJob } from "../guests/run-job.ts";
import { addGuestSelection, GuestResults, type LabelOptions, selectGuests } from "../guests/several-guests.ts";
import { addFleetOptions } from "../membership/fleet-options.ts";
import type { ListView } from "../output/list-view.ts";
import { addOutcomeOption, printOutcomes } from "../output/outcomes.ts";

export function define(command: Command, session: Session): void {
  const setUp = () => import("../backups/set-up.ts");
  addFleetOptions(addOutcomeOption(command.command("setup")))
    .summary("back every guest and host up daily")
    .description("Backs every guest and host up daily, or changes how. This needs the fleet key.")
    .argument("<directory>", "an existing directory that every hypervisor host has mounted")
    .option("--key-file <file>", "the recovery key; a file that does not exist is created")
    .option("--at <time>", "when the backups begin, by each host's local time (default: 02:00)")
    .option("--keep-days <days>", "how long backups stay (default: 30)")
    .option("--keep-months <months>", "also keep the full backups of this many months (default: 0)")
    .option("--scratch <directory>", "a local directory for what guests overwrite meanwhile (default: libvirt's)")
    .option("--allow-other-readers", "accept a directory in which other users than root can read the guests' disks")
    .option("--anyway", "proceed although some hosts cannot use the directory")
    .action(async (path: string, options: SetupOptions) => (await setUp()).setUpBackups(path, options, session));
  addFleetOptions(addOutcomeOption(command.command("disable")))
    .summary("end the daily backups, and keep those that exist")
    .description("Ends the daily backups, and keeps those that exist. This needs the fleet key.")
    .action(async (options: SetupOptions) => (await setUp()).disableBackups(options, session));
  addGuestSelection(
    addChangeOptions(command.command("create")),
    "guest/NAME or NAME (default: every guest that is not excluded)",
  )
    .summary("back a guest up now")
    .description("Backs guests up now, one after the other.")
    .option("--full", "begin a new chain")
    .action((texts: string[], options: CreateOptions) => create(texts, options, session));
  addChangeOptions(command.command("delete"))
    .summary("delete backups")
    .description("Deletes backups of a guest. One on which another backup is based stays.")
    .argument("<guest>", "guest/NAME or NAME, also of a deleted guest")
    .argument("[backup...]", "as in `berth backup list`")
    .option("--id <id>", "delete all backups of this guest, as in `berth get former-guests`")
    .action(async (text: string, backups: string[], options: JobOptions & { readonly id?: string }) => {
      if ((options.id === undefined) === (backups.length === 0))
        throw new CliError("USAGE", "name either some backups or --id");
      await runJob(
        { kind: "delete-backups", guest: parseGuest(text), backups, id: options.id },
        options,
        session,
        async () => {
          if (!options.dryRun) await confirmLoss([], options, session);
        },
      );
      const target = `guest/${parseGuest(text)}`;
      if (!options.dryRun) await printOutcomes([{ act: "backup delete", target, outcome: "done" }], options, session);
    });
  addAgentOptions(addOutputOptions(addSourceOptions(command.command("list"))))
    .summary("list backups")
    .description("Lists the backups of a guest, or the last one of every guest, including deleted ones.")
    .argument("[guest]", "guest/NAME or NAME")
    .action((text: string | undefined, options: ListOptions) => list(text, options, session));
  const files = () => import("../backups/backup-files.ts");
  const inBackup = (name: string) =>
    addSourceOptions(addChoiceOptions(command.command(name))).argument(
      "<guest>",
      "guest/NAME or NAME, also of a deleted guest",
    );
  const onFiles = (name: string) =>
    addAgentOptions(inBackup(name)).option(
      "--filesystem <device>",
      "open only this one (default: all of the guest's system)",
    );
  addOutputOptions(onFiles("ls"))
    .summary("list the files in a backup")
    .description("Lists a directory in a guest's last backup. This needs the package guestfish.")
    .argument("[path]", "an absolute path in the backup", "/")
    .action(async (guest: string, path: string, options: FileOptions) =>
      (await files()).listFiles(guest, path, options, session),
    );
  addOutcomeOption(onFiles("copy"))
    .summary("copy a file or a directory out of a backup")
    .description(
      "Copies a file or a directory from a guest's last backup to this host. This needs the package guestfish.",
    )
    .argument("<path>", "an absolute path in the backup")
    .argument("<destination>", "a directory or a new name; nothing is overwritten")
    .action(async (guest: string, path: string, to: string, options: FileOptions) =>
      (await files()).copyFiles(guest, path, to, options, session),
    );
  addChangeOptions(inBackup("test"))
    .summary("boot a backup, and change nothing")
    .description("Boots a guest's last backup without a network, waits for its guest agent, and discards it.")
    .option("--wait <period>", "how long it may take to answer (default: 5m, or 1m without a guest agent's channel)")
    .action((text: string, options: TestOptions) => test(parseGuest(text), options, session));
  addChangeOptions(addSourceOptions(command.command("verify")))
    .summary("compare backups with their digests")
    .description("Reads the backups of a guest, or all, and fails if any is damaged. Berth also does that weekly.")
    .argument("[guest]", "guest/NAME or NAME")
    .action(async (text: string | undefined, options: JobOptions & SourceOptions) => {
      const guest = text === undefined ? undefined : parseGuest(text);
      await runJob({ kind: "verify-backups", guest, ...(await readSource(options)) }, options, session);
      const target = guest === undefined ? "fleet" : `guest/${guest}`;
      if (!options.dryRun) await printOutcomes([{ act: "backup verify", target, outcome: "done" }], options, session);
    });
}

type ListOptions = AgentOptions & OutputChoice & SourceOptions;

type TestOptions = JobOptions & SourceOptions & ChoiceOptions & { readonly wait?: string };

async function test(guest: string, options: TestOptions, session: Session): Promise<void> {
  const seconds = options.wait === undefined ? undefined : Math.ceil(parsePeriod("--wait", options.wait));
  const choice = { ...readChoice(options, session), ...(await readSource(options)) };
  await runJob({ kind: "test-backup", guest, ...choice, wait_seconds: seconds }, options, session);
  if (!options.dryRun)
    await printOutcomes([{ act: "backup test", target: `guest/${guest}`, outcome: "done" }], options, session);
}

type CreateOptions = JobOptions & LabelOptions & { readonly full?: true };

async function create(texts: readonly string[], options: CreateOptions, session: Session): Promise<void> {
  const isOneOfMany = texts.length !== 1 || options.label !== undefined;
  if (isOneOfMany && options.plan !== undefined) throw new CliError("USAGE", "--plan needs a guest, and only one");
  const guests =
    texts.length === 0 && options.label === undefined
      ? await includedGuests(options, session)
      : await selectGuests(texts, options, await connect(options, session));
  const results = new GuestResults(session, !isOneOfMany);
  const done = await results.forEach(guests, async (guest) => {
    await runJob({ kind: "back-up", guest, full: options.full }, { ...options, isOneOfMany }, session);
  });
  const outcomeOf = (guest: string) => ({ act: "backup create", target: `guest/${guest}`, outcome: "done" }) as const;
  await printOutcomes(options.dryRun ? [] : [...done.keys()].map(outcomeOf), options, session);
  if (results.failed) throw new AgentError("OPERATION_FAILED", `no backup was made of ${results.failed}`);
}

async function includedGuests(options: AgentOptions, session: Session): Promise<readonly string[]> {
  const client = await connect(options, session);
  // This fails unless backups are set up and their directory responds.
  await client.backupList({}).catch(asOwnError);
  const { items } = await client.backupCoverage();
  for (const { guest, excluded } of items) if (excluded !== null) session.note(`${guest} is left out: ${excluded}.`);
  return items.flatMap(({ guest, excluded }) => (excluded === null ? guest : []));
}

async function list(text: string | undefined, options: ListOptions, session: Session): Promise<void> {
  const [client, { from, key }] = [await connect(options, session), await readSource(options)];
  const fleet = key && { fleet: key.fleet, foundingKey: key.foundingKey };
  const guest = text === undefined ? undefined : parseGuest(text);
  const { items, asSeenBy } = await client.backupList({ guest, from, fleet }).catch(asOwnError);
  await session.list(backupView, items, outputChoice(options), { asSeenBy });
  if (guest !== undefined || (from ?? key) !== undefined) return;
  for (const { guest: name, excluded } of (await client.backupCoverage()).items)
    if (excluded !== null) session.note(`${name} is left out: ${excluded}.`);
    else if (!items.some((each) => (each.renamed_to ?? each.guest) === name && each.of_present_guest))
      session.note(`${name} has no backup yet.`);
}

const backupView: ListView<BackupItem> = {
  kind: "BackupList",
  columns: [
    {
      title: "GUEST",
      cell: ({ guest, renamed_to: name = guest, of_present_guest: isPresent, in_doubt: isDoubtful }) =>
        isPresent ? name : `${guest} (${isDoubtful ? "in doubt" : "former"})`,
    },
    { title: "BACKUP", cell: ({ name }) => name },
    { title: "KIND", cell: ({ kind }) => kind },
    { title: "SIZE", cell: ({ bytes }) => formatBytes(bytes) },
    { title: "STATE", cell: ({ state }) => state },
    { title: "NOTE", cell: ({ problem, left_out: leftOut }) => problem ?? (leftOut.join(" ") || "-") },
    { title: "ID", wide: true, cell: ({ guest_id: id }) => id ?? "-" },
    { title: "PATH", wide: true, cell: ({ path }) => path },
  ],
  name: ({ name }) => name,
  json: (item) => item,
};
