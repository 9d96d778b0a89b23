/** Returns a guest to the disks, snapshots and firmware state that its last restore has taken from it. */

import { versionHost } from "@berth/claims";
import {
  backingChain,
  describeSource,
  disksByTarget,
  leftDisks,
  parseXml,
  sameSource,
  writeInline,
  writeXml,
  type XmlElement,
} from "@berth/domain-xml";
import { guestWord } from "@berth/model";
import { undoObstacle, writtenImages } from "@berth/records/backups/last-restore";
import { knownPlaces } from "@berth/records/former-disks";
import { idOf, type StateRecord } from "@berth/records/state-record";
import { reasonOf } from "@berth/runtime/agent-error";
import { promiseOf } from "../../core/tasks.ts";
import { refusal as commandRefusal } from "../../operations/host-checks.ts";
import { requireLevel } from "../../operations/member-checks.ts";
import { decodeRecord } from "../../storage/records/record-encoding.ts";
import { type PlanContext, type PlannedCommand, planTask } from "../guest-command.ts";
import { fleetImageUsers } from "../shared/image-users.ts";
import { guestHosts, RemoteGuest } from "../shared/remote-guest.ts";
import { requireSafeShutdown } from "../shared/shutdown-check.ts";
import {
  inspect,
  type PlannedTask,
  reachableHosts,
  refusal,
  type TaskOf,
  type TaskSubject,
} from "../shared/task-context.ts";
import { checkAppliedTargets } from "./applied-targets.ts";
import { requireBackups } from "./backup.ts";
import type { FormerState } from "./former-state.ts";
import { switchSteps } from "./restore-steps.ts";
import { withPlannedDisks } from "./restored-definition.ts";
import { requireFittingFirmware, requireOwnFirmware } from "./restored-firmware.ts";

export async function planUndo({ guest }: { readonly guest: string }, { fleet }: PlanContext): Promise<PlannedCommand> {
  // @until 0.7.0: release 0.5.0 does not know this step.
  requireLevel(6, "--undo", await fleet.rollout());
  const backups = await requireBackups(fleet);
  const record = backups.guest(guest) && backups.recordOf(guest);
  const { job, former } = record?.extension?.lastRestore ?? {};
  if (record === undefined || job === undefined || former === undefined)
    throw commandRefusal(`no restore has replaced the disks of ${guest}, or release 0.5.0 has made it`);
  const source = { host: former.host, uuid: record.uuid, job };
  const state = await backups.formerState(source).catch((error: unknown) => {
    throw commandRefusal(`only ${former.host} has the former state of ${guest}: ${reasonOf(error)}`);
  });
  const { up } = await guestHosts(fleet);
  const host = up.find((each) => versionHost(each) === state.record.host);
  if (host === undefined && state.record.disks.some(({ shared }) => !shared))
    throw commandRefusal(`the former disks of ${guest} are on ${state.record.host}, which does not respond`);
  const remote = new RemoteGuest(guest, host ?? former.host, fleet);
  const { plan, step } = await planTask(remote, { kind: "check-former", source });
  const restored = plan.restored as NonNullable<typeof plan.restored>;
  const use = { kind: "use-restored", source, mode: "replace", ...restored } as const;
  const disks = statedDisks(decodeRecord(state.record), state.targets);
  return {
    host: remote.host,
    backup: job,
    sentences: [
      `${guest} returns to the disks, snapshots and firmware state that it had until ${new Date(state.atMs).toISOString()}.`,
      ...plan.sentences,
      `The restored disks are kept. \`berth restore ${guestWord(guest)} --undo\` returns to them.`,
      `warning: ${guest} is shut down, by force if it takes too long. It continues without what it has written since the restore.`,
    ],
    steps: await switchSteps(guest, { before: [step], use, disks }, fleet),
  };
}

/** Policy goes on naming the image below a guest's snapshots, because their deletion returns to it. */
function statedDisks({ xml, policy }: StateRecord, targets: readonly string[]) {
  const stated = parseXml(policy?.stated ?? "");
  return [...disksByTarget(definitionIn(xml))].flatMap(([key, disk]) => {
    const named = stated.ok ? disksByTarget(stated.root).get(key) : undefined;
    const isBelow = named !== undefined && backingChain(disk).some((image) => sameSource(named, image));
    return targets.includes(key) ? { key, xml: writeInline(isBelow ? named : disk) } : [];
  });
}

function definitionIn(xml: string | undefined): XmlElement {
  const parse = parseXml(xml ?? "");
  if (!parse.ok) throw refusal("the record of the guest has no readable definition");
  return parse.root;
}

/** The first step. It changes nothing, and gives the other hosts what they need to finish the job. */
export async function checkFormer(subject: TaskSubject, { source }: TaskOf<"check-former">): Promise<PlannedTask> {
  const { deps, guest, jobId } = subject;
  const state = await deps.backups.formerState(source);
  await requireUndoable(subject, source, state);
  const record = deps.startCheck.recordOf(guest);
  const detached = checkAppliedTargets(subject, record, state.targets);
  const [present, former] = [definitionIn(record?.xml), definitionIn(decodeRecord(state.record).xml)];
  const returning = [...disksByTarget(former)].filter(([target]) => state.targets.includes(target));
  const sources = returning.flatMap(([, disk]) => [disk, ...backingChain(disk)].map(describeSource));
  const leaving = [...disksByTarget(present)].filter(([target]) => state.targets.includes(target));
  const left = [
    ...leftDisks(present).filter(({ source: each }) => !sources.includes(each)),
    ...leaving.map(([target, disk]) => ({ target, source: describeSource(disk), series: undefined })),
  ].map(({ target, source: each, series }) => ({ target, source: each, series }));
  const dropped = state.targets.filter((target) => !disksByTarget(former).has(target));
  const isReturning = (disk: XmlElement) => sources.includes(describeSource(disk));
  const definition = withPlannedDisks(present, former, { left, dropped }, isReturning);
  await requireOwnFirmware(subject, definition, "replace");
  await requireFittingFirmware(guest, { definition: former, firmware: state.firmware ?? [] }, present, "former state");
  await requireSafeShutdown(deps, guest, definition);
  return {
    sentences: [
      ...returning.map(([target, disk]) => `The disk ${target} is ${describeSource(disk)} again.`),
      ...dropped.map((target) => `${guest} loses the disk ${target}, which the restore has added.`),
      ...detached,
    ],
    restored: {
      xml: writeXml(definition),
      left,
      dropped,
      returning: returning.map(([target]) => target),
      keepsFirmware: false,
      guestId: deps.backups.idOf(guest),
    },
    isHarmless: true,
    async run() {
      await deps.backups.firmware.fetch(jobId, source);
      await deps.backups.spreadFirmware(jobId, source, reachableHosts(deps));
    },
  };
}

/** @throws AgentError unless the former disks are as the guest has left them */
export async function requireUndoable(
  { deps, guest }: TaskSubject,
  source: TaskOf<"check-former">["source"],
  { targets, modifiedMs, firmware, ...state }: FormerState,
): Promise<void> {
  const [record, former] = [deps.startCheck.recordOf(guest), decodeRecord(state.record)];
  const cannot = (why: string) => refusal(`the restore of ${guest} cannot be undone, because ${why}`);
  if (record?.extension?.lastRestore?.job !== source.job) throw cannot("it has been restored again");
  if (firmware === undefined) throw cannot("its last firmware state or record was not available then");
  const images = writtenImages(former, targets);
  const sources = images.map((image) => image.source);
  const found = await inspect(deps, sources);
  const users = new Map(await fleetImageUsers(deps, guest, sources, reachableHosts(deps)));
  for (const other of deps.records.guests.flatMap((name) => deps.records.get(name) ?? []))
    for (const place of idOf(other) === idOf(record) ? [] : knownPlaces(other))
      if (!users.has(place) && other.extension?.formerDisks?.includes(place)) users.set(place, other.guest);
  const here = new Map(found.map((each, index) => [images[index]?.path ?? "", each]));
  const bases = await promiseOf(deps.startCheck.baseObstacles(guest, { ...former, applied: true }));
  const why = undoObstacle({ record, former, modifiedMs, targets, found: here, users, bases });
  if (why !== undefined) throw cannot(why);
}
