/** Brings a guest back from a backup. New disks are filled first, and only then is the guest stopped and switched. */

import { disksByTarget, parseXml, readDisk, uuidOfId, writeInline } from "@berth/domain-xml";
import { stoppedOf } from "@berth/fleet/membership/stops";
import { guestWord } from "@berth/model";
import type { Backup } from "@berth/records/backups/catalog";
import { newId } from "@berth/records/identity/guest-id";
import type { StateRecord } from "@berth/records/state-record";
import * as z from "zod";
import { newGuestFields } from "../../converge/new-guest-schema.ts";
import type { JobStep } from "../../jobs/engine/job-schema.ts";
import { refusal } from "../../operations/host-checks.ts";
import { requireLevel, writesIds } from "../../operations/member-checks.ts";
import type { BackupAccess, FleetAccess } from "../fleet-access.ts";
import { commandRow, onGuest, type PlanContext, type PlannedCommand, planTask } from "../guest-command.ts";
import { withDiskCaches } from "../shared/disk-cache.ts";
import { findKeptDisks, guestHosts, keptDisksOf, RemoteGuest, refuseExisting } from "../shared/remote-guest.ts";
import type { TaskOf } from "../shared/task-context.ts";
import { poolHost } from "../volumes/pools.ts";
import { requireBackups, sourceFields } from "./backup.ts";
import { type ChosenBackup, choiceSchema, chosenBackup } from "./chosen-backup.ts";
import { planReturn } from "./kept-guest.ts";
import { switchSteps } from "./restore-steps.ts";
import { promiseDetailsSchema, readSavedGuest, type SavedGuest } from "./saved-guest.ts";
import { whyNoRefresh } from "./spare-copy.ts";
import { planUndo } from "./undo-restore.ts";

const { name, hostClass, pool } = newGuestFields.shape;

const command = onGuest("restore", {
  ...choiceSchema.shape,
  undo: z.boolean().optional().describe("Returns the guest to the state that its last restore has taken from it."),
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
type Use = TaskOf<"use-restored">;
type Mode = TaskOf<"restore">["mode"];

export const restore = commandRow({
  ...command,
  summary: "Restores a guest from a backup to new disks. Its old disks and firmware state are kept.",
  right: "policy",
  text: ({ guest, as }) => `restore ${guest}${as === undefined ? "" : ` --as ${as}`}`,
  guests: ({ guest, as }) => [as ?? guest],
  // Lost disks and a spare copy that has never run have no state to protect.
  discardsState: ({ if_lost: ifLost }) => !ifLost,
  steps: () => ["restore", "check-former", "stop", "use-restored", "start", "policy", "delete-copy"],
  async plan(request, context) {
    const { kind: _, guest: __, undo, ...others } = request;
    if (undo && Object.values(others).some((value) => value !== undefined))
      throw refusal("--undo cannot be combined with other options");
    return (undo ? planUndo : request.kept_disks ? planReturn : plan)(request, context);
  },
});

async function plan(request: Request, { fleet, id }: PlanContext): Promise<PlannedCommand> {
  const { pool, as: guest = request.guest } = request;
  // @until 0.7.0: a host of release 0.5.0 drops `onlyIfOff` from its copy of the job, and would stop a running guest.
  if (request.if_lost) requireLevel(6, "a restore that names no guest", await fleet.rollout());
  const backups = await requireBackups(fleet);
  const chosen = await chosenBackup(backups, request);
  const { backup, earlierDamage, directory, source, isForeign } = chosen;
  const mode = await modeOf(request, chosen, backups, fleet);
  if (mode === undefined) return { sentences: [`warning: ${guest} has no backup of its own.`], steps: [] };
  const isRefresh = isForeign && mode === "replace";
  const ifLost = isRefresh ? undefined : request.if_lost;
  const record = backups.recordOf(guest);
  const saved = await readSavedGuest(directory, backup);
  const host = await hostFor(guest, mode, backup, pool ?? Object.values(saved.pools)[0], fleet);
  const remote = new RemoteGuest(guest, host, fleet);
  const isUnassigned = !backup.owner || backup.owner.endsWith(".unrecorded");
  const guestId =
    mode === "copy" ? newId(id, id.slice(-8)) : isUnassigned ? newId(backup.uuid, id) : (backup.owner as string);
  const task = { kind: "restore", source, mode, id, pool, ifLost, guestId, ...(isRefresh && { isRefresh }) } as const;
  const { plan, step: fill } = await planTask(remote, task);
  // The plan of the task has checked that the copy is still as it was restored.
  if (isRefresh && record?.extension?.lastRestore?.spare?.backup === backup.name)
    return { sentences: [chosen.sentence, `${guest} is a copy of it already.`], steps: [] };
  if (plan.restored === undefined) return { host, sentences: plan.sentences, steps: [] };
  for (const state of plan.restored.keepsFirmware ? [] : saved.firmware)
    if (state?.kind === "tpm") backups.lend(id, source, state.sealed.to, request.key);
  const use: Use = {
    kind: "use-restored",
    source,
    mode,
    ...plan.restored,
    xml: await withDiskCaches(plan.restored.xml, fill.paths ?? [], fleet),
    ...(isForeign && mode !== "copy" && { series: backup.series, isRefresh }),
  };
  const rest =
    mode === "replace"
      ? await replacing(guest, { fill, use }, { ifLost, lacksOldDisk: plan.lacksOldDisk }, record, fleet)
      : await adding(request, { fill, use }, saved, backup, fleet);
  const doubt =
    earlierDamage === undefined
      ? []
      : [`warning: Its last verification has failed: ${earlierDamage}. The restore verifies it again.`];
  return {
    host,
    backup: backup.name,
    sentences: [chosen.sentence, ...doubt, ...plan.sentences, ...rest.sentences],
    steps: rest.steps,
  };
}

/** Undefined if a restore that names no guest has found only the backups of another guest of that name. */
async function modeOf(request: Request, chosen: ChosenBackup, backups: BackupAccess, fleet: FleetAccess) {
  const [{ guest, as, if_lost: ifLost }, { backup, isOwn, isForeign }] = [request, chosen];
  const present = backups.guest(guest);
  const mode: Mode = as !== undefined ? "copy" : present !== undefined ? "replace" : isForeign ? "foreign" : "add";
  const besideIt = "Restore it beside that one with --as NAME.";
  if (ifLost && mode !== "replace") throw refusal(`the policy does not promise ${guest}`, "Restore it by its name.");
  if (mode !== "replace") await refuseExisting(as ?? guest, fleet);
  const holder = mode === "add" || mode === "foreign" ? backups.nameOf(backup.uuid) : undefined;
  if (holder !== undefined) throw refusal(`the guest ${holder} has the UUID of that backup`, besideIt);
  if (mode !== "replace") return mode;
  // A guest that has lost its record has lost its id too. A backup in doubt gets here only if it was named.
  const mayBeOwn = backups.isUnrecorded(guest) || backup.owner === null;
  const uuid = present?.identity?.uuid ?? (present?.promise.id && uuidOfId(present.promise.id));
  if (isForeign) await requireRefreshable(request, backup, backups.recordOf(guest), fleet);
  else if (!isOwn && !(mayBeOwn && (uuid ?? backup.uuid) === backup.uuid)) {
    if (ifLost && !mayBeOwn) return undefined;
    throw refusal(`the backup ${backup.name} is of another guest that has had the name ${guest}`, besideIt);
  }
  // The command that has made a spare copy is repeated unchanged each night.
  if (request.host_class !== undefined && !(isForeign && request.host_class === present?.promise.hostClass))
    throw refusal(`policy already says where ${guest} runs`, "Leave --host out.");
  return mode;
}

async function requireRefreshable(
  request: Request,
  backup: Backup,
  record: StateRecord | undefined,
  fleet: FleetAccess,
) {
  const why = whyNoRefresh(request.guest, record, backup);
  if (why !== undefined) throw refusal(why);
  // @until 0.7.0: release 0.5.0 does not know these steps.
  requireLevel(6, "the refresh of a copy", await fleet.rollout());
  const { backup: last = "" } = record?.extension?.lastRestore?.spare ?? {};
  if (backup.name < last && (request.at ?? request.backup) === undefined)
    throw refusal(
      `${request.guest} is a copy of the later backup ${last}, which that directory lacks`,
      "Copy the directory again, or name the earlier backup with --backup.",
    );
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
  readonly use: Use;
}

async function replacing(
  guest: string,
  { fill, use }: Parts,
  { ifLost, lacksOldDisk }: Record<"ifLost" | "lacksOldDisk", boolean | undefined>,
  record: StateRecord | undefined,
  fleet: FleetAccess,
) {
  const [created, parse] = [fill.paths ?? [], parseXml(use.xml)];
  const disks = [...(parse.ok ? disksByTarget(parse.root) : [])]
    .filter(([, disk]) => created.includes(readDisk(disk)?.place ?? ""))
    .map(([key, disk]) => ({ key, xml: writeInline(disk) }));
  // A guest whose disks are lost stays off meanwhile, so that it cannot start on them if they reappear.
  const before = created.length > 0 ? [fill] : [];
  const steps = await switchSteps(guest, { before, use, disks, isKeptOff: ifLost }, fleet);
  if (use.isRefresh) {
    const { disks: copied = {}, spare } = record?.extension?.lastRestore ?? {};
    const replaced = (record?.disks ?? []).flatMap(({ target, source }) =>
      copied[target] === source.place && disks.some(({ key }) => key === target) ? source : [],
    );
    const task = { kind: "delete-copy", disks: replaced, modifiedMs: spare?.modifiedMs ?? {} } as const;
    const sentences = replaced.map(({ place }) => `${place} is then deleted. ${guest} has never run with it.`);
    return { sentences, steps: [...steps, { kind: task.kind, task }] };
  }
  const warning = `warning: ${guest} is then shut down, by force if it takes too long. It continues without what it has written since.`;
  const undo = `\`berth restore ${guestWord(guest)} --undo\` returns to its present state.`;
  return { sentences: ifLost ? [] : [warning, ...(lacksOldDisk ? [] : [undo])], steps };
}

/** The guest is promised as down until it has its record, so that it cannot start with blank firmware state. */
async function adding(request: Request, { fill, use }: Parts, saved: SavedGuest, backup: Backup, fleet: FleetAccess) {
  const { mode, xml, guestId } = use;
  const isSecond = mode === "copy" && fleet.backups?.nameOf(backup.uuid) !== undefined;
  const { as: guest = request.guest } = request;
  const isForeign = request.key !== undefined && fleet.backups?.isOwnKey(request.key) === false;
  const { host_class: hostClass = isForeign ? "any" : saved.promise.hostClass } = request;
  const bundle = isForeign || request.host_class !== undefined ? undefined : saved.promise.bundle;
  const edit = {
    kind: "restore",
    xml,
    hostClass,
    bundle,
    meta: [...new Set([...saved.promise.meta, ...(isSecond ? ["berth_backup=off"] : [])])],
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
  const steps: JobStep[] = [fill, { kind: "policy", edit }, { kind: use.kind, task: use }];
  if (isStopped && !isDown) steps.push({ kind: "stop" });
  if (!isDown) steps.push({ kind: "policy", edit: { kind: "bring-up" } });
  return {
    sentences: [
      ...kept.map(
        (disk) => `warning: An earlier guest named ${guest} has left ${disk}, which may be newer. It is kept.`,
      ),
      ...(isSecond
        ? [`${guest} gets no backups until you run \`berth set ${guestWord(guest)} --backup-every 24h\`.`]
        : []),
      ...(mode === "copy"
        ? [
            `${guest} gets its own UUID and MAC addresses. Its links are down until you run \`berth set ${guestWord(guest)} --link up\`.`,
          ]
        : []),
      outcome,
    ],
    steps,
  };
}
