/** Brings a guest back from a backup. New disks are filled first, and only then is the guest stopped and switched. */

import { disksByTarget, parseXml, readDisk, uuidOfId, writeInline } from "@berth/domain-xml";
import { stoppedOf } from "@berth/fleet/membership/stops";
import { guestWord } from "@berth/model";
import type { Backup } from "@berth/records/backups/catalog";
import { chooseBackup } from "@berth/records/backups/restore-rules";
import { newId } from "@berth/records/identity/guest-id";
import { Refusal } from "@berth/records/refusal";
import * as z from "zod";
import { newGuestFields } from "../../converge/new-guest-schema.ts";
import type { JobStep } from "../../jobs/engine/job-schema.ts";
import { refusal } from "../../operations/host-checks.ts";
import { requireLevel, writesIds } from "../../operations/member-checks.ts";
import type { BackupAccess, FleetAccess } from "../fleet-access.ts";
import { commandRow, idField, onGuest, type PlanContext, type PlannedCommand, planTask } from "../guest-command.ts";
import { withDiskCaches } from "../shared/disk-cache.ts";
import { findKeptDisks, guestHosts, keptDisksOf, RemoteGuest, refuseExisting } from "../shared/remote-guest.ts";
import type { TaskOf } from "../shared/task-context.ts";
import { poolHost } from "../volumes/pools.ts";
import { requireBackups, sourceFields } from "./backup.ts";
import { planReturn } from "./kept-guest.ts";
import { promiseDetailsSchema, readSavedGuest, type SavedGuest } from "./saved-guest.ts";

const { name, hostClass, pool } = newGuestFields.shape;

const command = onGuest("restore", {
  at: z.iso
    .datetime({ offset: true })
    .optional()
    .describe("The last backup up to the end of this minute, second or fraction is used."),
  backup: z.string().max(64).optional().describe("The name of one backup."),
  id: idField,
  kept_disks: z
    .boolean()
    .optional()
    .describe("With `id`: promises that guest again on its kept disks, without a backup."),
  as: name.optional().describe("Restores a copy with this name, its own identity, and links that are down."),
  pool,
  host_class: hostClass.optional().describe("For a guest that policy does not promise yet."),
  ...sourceFields,
  if_lost: z.boolean().optional().describe("Keeps surviving disks and newer firmware state, and refuses in doubt."),
});

type Request = z.infer<typeof command.request>;
type Mode = TaskOf<"restore">["mode"];

export const restore = commandRow({
  ...command,
  summary: "Restores a guest from a backup to new disks. Its old disks and firmware state are kept.",
  right: "policy",
  text: ({ guest, as }) => `restore ${guest}${as === undefined ? "" : ` --as ${as}`}`,
  guests: ({ guest, as }) => [as ?? guest],
  steps: () => ["restore", "stop", "use-restored", "start", "policy"],
  plan: (request, context) => (request.kept_disks ? planReturn : plan)(request, context),
});

async function plan(request: Request, { fleet, id }: PlanContext): Promise<PlannedCommand> {
  const { pool, if_lost: ifLost, as: guest = request.guest } = request;
  // @until 0.7.0: a host of release 0.5.0 drops `onlyIfOff` from its copy of the job, and would stop a running guest.
  if (ifLost) requireLevel(6, "a restore that names no guest", await fleet.rollout());
  const backups = await requireBackups(fleet);
  const directory = backups.directory(request.from, request.key);
  const chosen = await choose(request, backups, fleet);
  if (chosen === undefined) return { sentences: [`warning: ${guest} has no backup of its own.`], steps: [] };
  const { backup, mode, earlierDamage } = chosen;
  const source = { root: directory.path, uuid: backup.uuid, name: backup.name };
  const saved = await readSavedGuest(directory, backup);
  const host = await hostFor(guest, mode, backup, pool ?? Object.values(saved.pools)[0], fleet);
  const remote = new RemoteGuest(guest, host, fleet);
  const isUnassigned = !backup.owner || backup.owner.endsWith(".unrecorded");
  const guestId =
    mode === "copy" ? newId(id, id.slice(-8)) : isUnassigned ? newId(backup.uuid, id) : (backup.owner as string);
  const { plan, step: fill } = await planTask(remote, { kind: "restore", source, mode, id, pool, ifLost, guestId });
  if (plan.restored === undefined) return { host, sentences: plan.sentences, steps: [] };
  for (const state of plan.restored.keepsFirmware ? [] : saved.firmware)
    if (state?.kind === "tpm") backups.lend(id, source, state.sealed.to, request.key);
  const created = fill.paths ?? [];
  const xml = await withDiskCaches(plan.restored.xml, created, fleet);
  const use: JobStep = { kind: "use-restored", task: { kind: "use-restored", source, mode, ...plan.restored, xml } };
  const made = `The backup ${backup.name} of ${backup.guest} was made at ${new Date(backup.createdMs).toISOString()}.`;
  const rest =
    mode === "replace"
      ? await replacing(request, { fill, use, xml, dropped: plan.restored.dropped }, backups, fleet)
      : await adding(request, { fill, use, xml, guestId: plan.restored.guestId }, mode, saved, fleet);
  const doubt =
    earlierDamage === undefined
      ? []
      : [`warning: Its last verification has failed: ${earlierDamage}. The restore verifies it again.`];
  return {
    host,
    backup: backup.name,
    sentences: [made, ...doubt, ...plan.sentences, ...rest.sentences],
    steps: rest.steps,
  };
}

async function choose(request: Request, backups: BackupAccess, fleet: FleetAccess) {
  const { guest, as, key, at, if_lost: ifLost } = request;
  const isForeign = key !== undefined && !backups.isOwnKey(key);
  const present = isForeign ? undefined : backups.guest(guest);
  const catalog = await backups.catalog(backups.directory(request.from, key));
  const known = isForeign ? { guest } : backups.choice(guest);
  const choice = { ...known, id: request.id, name: request.backup, atMs: at ? endOf(at) : undefined };
  const { backup, isOwn, earlierDamage } = asRefused(guest, () => chooseBackup(catalog, choice));
  const mode: Mode = as !== undefined ? "copy" : isForeign ? "foreign" : present === undefined ? "add" : "replace";
  const besideIt = "Restore it beside that one with --as NAME.";
  if (ifLost && mode !== "replace") throw refusal(`the policy does not promise ${guest}`, "Restore it by its name.");
  if (mode !== "replace") await refuseExisting(as ?? guest, fleet);
  // A guest that has lost its record has lost its id too. A backup in doubt gets here only if it was named.
  const mayBeOwn = backups.isUnrecorded(guest) || backup.owner === null;
  const uuid = present?.identity?.uuid ?? (present?.promise.id && uuidOfId(present.promise.id));
  if (mode === "replace" && !isOwn && !(mayBeOwn && (uuid ?? backup.uuid) === backup.uuid)) {
    if (ifLost && !mayBeOwn) return undefined;
    throw refusal(`the backup ${backup.name} is of another guest that has had the name ${guest}`, besideIt);
  }
  const holder = mode === "add" || mode === "foreign" ? backups.nameOf(backup.uuid) : undefined;
  if (holder !== undefined) throw refusal(`the guest ${holder} has the UUID of that backup`, besideIt);
  if (mode === "replace" && request.host_class !== undefined)
    throw refusal(`policy already says where ${guest} runs`, "Leave --host out.");
  return { backup, mode, earlierDamage };
}

/** A time includes the whole of its last unit. */
function endOf(time: string): number {
  const [, seconds, fraction = ""] = /T\d\d:\d\d(:\d\d)?(?:\.(\d+))?/.exec(time) ?? [];
  return Date.parse(time) + (seconds === undefined ? 60_000 : 10 ** Math.max(0, 3 - fraction.length)) - 1;
}

function asRefused<Result>(guest: string, decide: () => Result): Result {
  try {
    return decide();
  } catch (error) {
    if (!(error instanceof Refusal)) throw error;
    throw refusal(error.message, `See \`berth backup list ${guestWord(guest)}\`.`);
  }
}

/** Prefers the guest's last host, which has its local disks and is known to be able to run it. */
async function hostFor(guest: string, mode: Mode, backup: Backup, pool: string | undefined, fleet: FleetAccess) {
  const [{ self, pools, recordOf }, { up }] = [await fleet.snapshot(), await guestHosts(fleet)];
  const last = [mode === "replace" ? recordOf?.(guest)?.host : undefined, mode === "foreign" ? self : backup.host];
  const host = last.find((each) => up.includes(each ?? "")) ?? self;
  const found = pools?.get(pool ?? "");
  if (pool === undefined || found?.type !== "drbd" || found.hosts.some((each) => each.host === host)) return host;
  return poolHost(pool, fleet);
}

interface Parts {
  readonly fill: JobStep;
  readonly use: JobStep;
  readonly xml: string;
  readonly dropped?: string[] | undefined;
  readonly guestId?: string | undefined;
}

async function replacing({ guest, if_lost: ifLost }: Request, parts: Parts, backups: BackupAccess, fleet: FleetAccess) {
  const { fill, use, xml, dropped } = parts;
  const [created, parse] = [fill.paths ?? [], parseXml(xml)];
  const state = backups.guest(guest)?.promise.state;
  if (state === "suspended")
    throw refusal(
      `${guest} is promised as suspended, and its memory belongs to its old disks`,
      'Promise it as "down" first.',
    );
  // A guest that cannot be stopped must be refused before its disks are copied.
  if (state !== "down") await fleet.operate({ command: { kind: "stop", guest, operator: "a restore" }, dry_run: true });
  const [stop, start]: JobStep[][] =
    state === "down" ? [[], []] : [[{ kind: "stop", onlyIfOff: ifLost }], [{ kind: "start" }]];
  const disks = [...(parse.ok ? disksByTarget(parse.root) : [])]
    .filter(([, disk]) => created.includes(readDisk(disk)?.place ?? ""))
    .map(([key, disk]) => ({ key, xml: writeInline(disk) }));
  const fills = created.length > 0 ? [fill] : [];
  // A guest whose disks are lost stays off meanwhile, so that it cannot start on them if they reappear.
  const first = ifLost ? [...(stop ?? []), ...fills] : [...fills, ...(stop ?? [])];
  const edit = { kind: "move-disks", disks, dropped, isOptional: true } as const;
  return {
    sentences: ifLost
      ? []
      : [
          `warning: ${guest} is then shut down, by force if it takes too long. It continues without what it has written since, and without its snapshots.`,
        ],
    steps: [...first, use, ...(start ?? []), { kind: "policy", edit } as const],
  };
}

/** The guest is promised as down until it has its record, so that it cannot start with blank firmware state. */
async function adding(
  request: Request,
  { fill, use, xml, guestId }: Parts,
  mode: Mode,
  saved: SavedGuest,
  fleet: FleetAccess,
) {
  const { as: guest = request.guest } = request;
  const isForeign = request.key !== undefined && fleet.backups?.isOwnKey(request.key) === false;
  const { host_class: hostClass = isForeign ? "any" : saved.promise.hostClass } = request;
  const bundle = isForeign || request.host_class !== undefined ? undefined : saved.promise.bundle;
  const edit = {
    kind: "restore",
    xml,
    hostClass,
    bundle,
    meta: saved.promise.meta,
    details: promiseDetailsSchema.parse(saved.promise),
    isNew: mode === "copy",
    id: writesIds(await fleet.rollout()) ? guestId : undefined,
  } as const;
  const isDown = saved.promise.state === "down";
  // A stop outlasts a deletion that keeps the disks.
  const stop = mode === "add" ? stoppedOf(await fleet.snapshot(), guest) : undefined;
  const isStopped = mode === "foreign" || (mode === "add" && saved.isStopped) || stop !== undefined;
  const former = mode === "add" ? fleet.backups?.formerGuest(`${guest}/${guestId}`) : undefined;
  const kept = former ? await keptDisksOf(former, fleet) : (await findKeptDisks(guest, fleet)).disks;
  const later = `\`berth start ${guestWord(guest)}\``;
  const outcome = isDown
    ? `${guest} is promised as down, as it was.`
    : mode === "foreign"
      ? `${guest} stays off, because the original may still run. Start it with ${later}.`
      : isStopped
        ? `${guest} was stopped ${stop ? "before its deletion" : "at that time"}, and stays off until ${stop?.until ?? later}.`
        : `${guest} starts once it is restored.`;
  const steps: JobStep[] = [fill, { kind: "policy", edit }, use];
  if (isStopped && !isDown) steps.push({ kind: "stop" });
  if (!isDown) steps.push({ kind: "policy", edit: { kind: "bring-up" } });
  return {
    sentences: [
      ...kept.map(
        (disk) => `warning: An earlier guest named ${guest} has left ${disk}, which may be newer. It is kept.`,
      ),
      ...(mode === "copy"
        ? [
            `${guest} gets its own UUID and MAC addresses. Its links are down until you remove <link state='down'/> with \`berth policy edit\`.`,
          ]
        : []),
      outcome,
    ],
    steps,
  };
}
