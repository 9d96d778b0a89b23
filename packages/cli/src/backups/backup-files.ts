/** `berth backup ls` and `copy`. They run in the command's process, so their destination is the operator's own path. */

import { randomUUID } from "node:crypto";
import { lstat, mkdtemp, rm, stat } from "node:fs/promises";
import { tmpdir } from "node:os";
import { basename, dirname, posix, resolve } from "node:path";
import { openBackup } from "@berth/agent/commands/backups/saved-guest";
import { verifyChain } from "@berth/agent/commands/backups/verify-backups";
import { withinReserve } from "@berth/agent/commands/shared/free-space";
import type { BackupItem } from "@berth/agent/status/items/backup-items";
import { areFoundInOrder } from "@berth/domain-xml";
import { formatBytes } from "@berth/model";
import { runTool } from "@berth/storage";
import { BackupImages, type GuestFile, GuestFiles, Guestfish } from "@berth/storage/backups";
import { type AgentOptions, connect } from "../core/agent-session.ts";
import { CliError } from "../core/cli-error.ts";
import { outputChoice } from "../core/options.ts";
import { parseGuest } from "../core/resource-name.ts";
import type { OutputChoice, Session } from "../core/session.ts";
import { asOwnError } from "../guests/fleet-access.ts";
import type { ListView } from "../output/list-view.ts";
import { printOutcomes } from "../output/outcomes.ts";
import { type ChoiceOptions, readChoice, readSource, type SourceOptions } from "./source-options.ts";

export type FileOptions = AgentOptions &
  OutputChoice &
  SourceOptions &
  ChoiceOptions & { readonly filesystem?: string };

export async function listFiles(guest: string, typed: string, options: FileOptions, session: Session): Promise<void> {
  const [path, backup] = [guestPath(typed), await chosenBackup(guest, options, session)];
  const files = await withFiles(backup, tmpdir(), options, session, (opened) => opened.list(path));
  session.note(`These files are from the backup ${backup.name}.`);
  await session.list(fileView, files, outputChoice(options));
}

export async function copyFiles(guest: string, typed: string, to: string, options: FileOptions, session: Session) {
  const path = guestPath(typed);
  const isDirectory = (await stat(to).catch(() => undefined))?.isDirectory();
  const destination = isDirectory ? resolve(to, posix.basename(path) || "root") : resolve(to);
  const exists = () => new CliError("REFUSED", `${destination} exists`, { remedy: "Name another destination." });
  if (await lstat(destination).catch(() => undefined)) throw exists();
  if (!isDirectory && !(await stat(to.endsWith("/") ? to : dirname(destination)).catch(() => undefined))?.isDirectory())
    throw new CliError("NOT_FOUND", `the directory of ${to} does not exist`);
  const backup = await chosenBackup(guest, options, session);
  await withFiles(backup, dirname(destination), options, session, async (opened) => {
    const { copy, lacks } = await opened.copy(path);
    await runTool(["sh", "-c", 'mv -nT "$1" "$2"; sync -f "$2"', "sh", copy, destination], { timeoutMs: 600_000 });
    if (await lstat(copy).catch(() => undefined)) throw exists();
    for (const sentence of lacks) session.note(`warning: ${sentence}`, "yellow");
  });
  session.note(`${destination} is from the backup ${backup.name}.`);
  const [target, details] = [`guest/${parseGuest(guest)}`, { backup: backup.name, destination }];
  await printOutcomes([{ act: "backup copy", target, outcome: "done", details }], options, session);
}

function guestPath(typed: string): string {
  if (typed.startsWith("/")) return posix.resolve(typed);
  throw new CliError("USAGE", `${typed} is not an absolute path`, {
    remedy: "Begin it with a slash. On Windows, C:\\Users is /Users, and --filesystem chooses another drive.",
  });
}

async function chosenBackup(text: string, options: FileOptions, session: Session): Promise<BackupItem> {
  const [client, { from, key }] = [await connect(options, session), await readSource(options)];
  const fleet = key && { fleet: key.fleet, foundingKey: key.foundingKey };
  const query = { guest: parseGuest(text), from, fleet, chosen: readChoice(options, session) };
  return (await client.backupList(query).catch(asOwnError)).items[0] as BackupItem;
}

/** @param parent gets a private directory for the time of the call */
async function withFiles<Result>(
  { path, name }: BackupItem,
  parent: string,
  { filesystem }: FileOptions,
  session: Session,
  use: (files: GuestFiles) => Promise<Result>,
): Promise<Result> {
  const opened = await openBackup({ root: dirname(dirname(path)), uuid: basename(dirname(path)), name });
  const { directory, backup, chain, saved } = opened;
  await using cleanup = new AsyncDisposableStack();
  const interrupted = new AbortController();
  const interrupt = () => interrupted.abort(new CliError("REFUSED", "the command was interrupted"));
  for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"])
    cleanup.adopt(process.once(signal, interrupt), () => void process.off(signal, interrupt));
  cleanup.use(await directory.keepWhileReading(chain, randomUUID()));
  await verifyChain(opened, { signal: interrupted.signal, onProgress: () => {} }, true);
  const own = cleanup.adopt(await mkdtemp(`${parent}/.berth-`), (each) => rm(each, { recursive: true, force: true }));
  const targets = backup.disks.map(({ target }) => target);
  const images = targets.map((target) => new BackupImages(directory, backup).imageOf(target).path);
  return await withinReserve(new Set([parent]), interrupted.signal, async (signal) => {
    await using fish = await Guestfish.start(images, own, signal, (text) => session.note(`warning: ${text}`, "yellow"));
    const files = new GuestFiles(fish, own);
    await files.mount(filesystem, areFoundInOrder(saved.definition, targets));
    return await use(files);
  });
}

const fileView: ListView<GuestFile> = {
  kind: "BackupFileList",
  columns: [
    { title: "NAME", cell: ({ name }) => name },
    { title: "TYPE", cell: ({ type }) => type },
    { title: "SIZE", cell: ({ type, bytes }) => (type === "file" ? formatBytes(bytes) : "-") },
    { title: "MODIFIED", cell: ({ modifiedMs }) => isoTime(modifiedMs) ?? "-" },
    { title: "MODE", wide: true, cell: ({ mode }) => mode.toString(8) },
    { title: "UID", wide: true, cell: ({ uid }) => String(uid) },
  ],
  name: ({ name }) => name,
  json: ({ modifiedMs, ...file }) => ({ ...file, modified_at: isoTime(modifiedMs) }),
};

/** A guest can store a time that no date has. */
const isoTime = (ms: number): string | null => new Date(ms).toJSON()?.replace(".000", "") ?? null;
