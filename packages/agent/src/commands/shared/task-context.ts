import { type GuestId, type HostId, isRecordCurrent, versionHost } from "@berth/claims";
import { disksByTarget, imageFormat, writeXml, writtenDisks, type XmlElement } from "@berth/domain-xml";
import { GuestImages } from "@berth/drivers/libvirt/guest-images";
import { sourceAt } from "@berth/records/disks";
import type { RebuildKeeper } from "@berth/records/rebuild/rebuild-keeper";
import type { DiskUse } from "@berth/records/start/disk-uses";
import type { StartCheck } from "@berth/records/start/start-check";
import { AgentError } from "@berth/runtime/agent-error";
import { type DiskSource, diskHost, type InspectedDisk, inspectDisks } from "@berth/storage";
import type { StartPreparer } from "../../converge/start-preparer.ts";
import type { HostContext, Membership } from "../../core/host-context.ts";
import type { ProtocolLoop } from "../../core/protocol-loop.ts";
import type { Caller } from "../../core/rpc.ts";
import type { Service } from "../../core/service.ts";
import { promiseOf } from "../../core/tasks.ts";
import { definedXml } from "../../guests/definitions/next-definition.ts";
import type { GuestTask, guestCalls, TaskPlan } from "../../guests/guest-calls.ts";
import type { HostHypervisors } from "../../guests/host-hypervisors.ts";
import type { inspectionCalls } from "../../guests/inspection-calls.ts";
import type { PoolService } from "../../pools/pool-service.ts";
import type { DiskAccess } from "../../storage/disk-access.ts";
import type { GuestMetadata } from "../../storage/records/guest-metadata.ts";
import type { StateRecordStore } from "../../storage/records/state-record-store.ts";
import type { StateRecorder } from "../../storage/records/state-recorder.ts";
import type { BackupStore } from "../backups/backup-store.ts";
import type { DiskExports } from "../backups/disk-exports.ts";
import type { IdentityCheck } from "../backups/guest-identity.ts";

export interface TaskDependencies
  extends Pick<HostContext, "agent" | "config" | "home" | "policy" | "domains" | "ownership" | "eventLog" | "network"> {
  readonly membership: Membership;
  readonly protocol: Pick<ProtocolLoop, "handle" | "stored">;
  readonly pools: PoolService;
  readonly spaceMonitor: { refresh(): void };
  readonly diskAccess: Pick<DiskAccess, "use">;
  readonly hypervisors: Pick<HostHypervisors, "of" | "uriOf" | "hasMemory" | "connections">;
  readonly records: Pick<StateRecordStore, "get" | "guests" | "withFirmwareAt">;
  readonly startCheck: IdentityCheck &
    Pick<
      StartCheck,
      | "addedDiskObstacle"
      | "baseObstacles"
      | "commandObstacle"
      | "dataObstacles"
      | "formerOverlayOn"
      | "leftovers"
      | "reverting"
    >;
  readonly recorder: Pick<StateRecorder, "machine" | "aboutToCommit" | "endStop">;
  readonly preparer: Pick<StartPreparer, "redefine">;
  readonly backups: BackupStore;
  readonly exports: Omit<DiskExports, keyof Service>;
  readonly metadata: Pick<GuestMetadata, "installHistory" | "removeDefinition">;
  readonly rebuild: { readonly keeper: Pick<RebuildKeeper, "epochFloor" | "awaited" | "isUndecided" | "earlierGuest"> };
  readonly rpc: Caller<typeof guestCalls & typeof inspectionCalls>;
}

export type TaskOf<Kind extends GuestTask["kind"]> = Extract<GuestTask, { readonly kind: Kind }>;

/** A task is planned twice: for the operator to confirm, and again just before it runs. */
export interface PlannedTask extends TaskPlan {
  /** What another host needs to recover the task, as JSON. A quorum stores it before `run` is called. */
  readonly intent?: object;
  /** Whether the task changes files that only this host can reach, so that no other host can recover it. */
  readonly isLocal?: boolean;
  /** Why the task cannot begin yet, although nobody has to act. The job waits, and plans it again. */
  readonly delay?: string | undefined;
  /** The task leaves nothing to recover, and its `run` may throw `StepDelayed` in order to be repeated. */
  readonly isHarmless?: true;
  run(control: TaskControl): Promise<void>;
  /** What the operator is told once `run` has succeeded. */
  results?(): readonly string[];
}

export interface TaskControl {
  /** Aborts when the operator cancels, the agent stops or the host loses its lease. */
  readonly signal: AbortSignal;
  onProgress(fraction: number, activity?: "zeroing" | "copying" | "comparing" | "verifying" | "converting"): void;
  warn(text: string): void;
  /** Replaces the intent at a quorum. Rejects if there is none, or if another host has taken the job over. */
  save(intent: object): Promise<void>;
  /** Throws if this host may no longer perform the step. Call it before libvirt; tools are checked by themselves. */
  check(): void;
}

/** A task whose `run` has failed, or was interrupted at any point, on this host or on one that has lost its lease. */
export interface InterruptedTask extends TaskControl {
  readonly deps: TaskDependencies;
  readonly guest: GuestId;
  readonly jobId: string;
  readonly intent: unknown;
}

/** Both functions can be repeated. If one rejects, the job waits, shows the message, and calls it again later. */
export interface TaskRecovery<Task extends GuestTask> {
  /** Completes the task or removes its traces. `kept` says why neither is safe, and names the command that continues. */
  recover(subject: InterruptedTask, task: Task): Promise<"done" | "undone" | { readonly kept: string }>;
  /** Removes what a completed task has created, because a later step of its job was refused. */
  undo?(subject: InterruptedTask, task: Task): Promise<void>;
}

/** The task of a job's guest, on the host that owns the guest or is its home. */
export type TaskSubject = Pick<TaskGuest, "deps" | "guest" | "jobId">;

/** Plans a task, and keeps open what the plan needs until `use` has settled. */
export type TaskPlanner<Task extends GuestTask> = <Result>(
  subject: TaskSubject,
  task: Task,
  use: (planned: PlannedTask) => Result | Promise<Result>,
) => Promise<Result>;

export interface TaskRow<Task extends GuestTask> {
  readonly plan: TaskPlanner<Task>;
  /** Describes the task in events, as in "grow disk vda of web1". */
  text(guest: GuestId, task: Task): string;
  /** Absent if the task leaves nothing to recover in files. */
  readonly recovery?: TaskRecovery<Task>;
  /** Applies instead of `recovery` if the task's intent names volumes. */
  readonly volumeRecovery?: TaskRecovery<Task>;
}

export type TaskRows<Kinds extends GuestTask["kind"]> = { readonly [Kind in Kinds]: TaskRow<TaskOf<Kind>> };

export interface TaskDisk extends InspectedDisk {
  readonly target: string;
  readonly format: string;
  /** The `<disk>` element, with its backing images. */
  readonly element: XmlElement;
  /** Undefined for a block device or a network disk. */
  readonly file: string | undefined;
}

export interface TaskGuest {
  readonly deps: TaskDependencies;
  readonly guest: GuestId;
  /** A UUID, by which the task can tell its own temporary files. */
  readonly jobId: string;
  readonly images: GuestImages;
  readonly isActive: boolean;
  readonly definition: XmlElement;
  /** The disks that the guest writes. */
  readonly disks: readonly TaskDisk[];
}

/** The subject of a task that needs no domain. A guest that is off has the disks of its next start. */
export interface DiskGuest extends Pick<TaskGuest, "deps" | "guest" | "jobId" | "disks"> {
  /** Undefined if the guest is off. */
  readonly running: GuestImages | undefined;
  /** The definition of its next start. */
  readonly next: XmlElement;
}

/** The message includes the remedy, since a peer of release 0.5.0 would not receive a separate one. */
export function refusal(message: string): AgentError {
  return new AgentError("OPERATION_INVALID", message);
}

export function guestHosts({ membership }: TaskDependencies): readonly HostId[] {
  return membership.members.members.flatMap(({ hostId, hypervisor, role }) =>
    hypervisor && role !== "observer" ? hostId : [],
  );
}

export function reachableHosts(deps: TaskDependencies): readonly HostId[] {
  const up = deps.network.liveness().flatMap(({ member, state }) => (state === "up" ? member.hostId : []));
  return guestHosts(deps).filter((host) => host === deps.home.self || up.includes(host));
}

/** Whether the guest is kept off, and no other host has a newer state of it. */
export function isAtHome(
  { recorder, records, startCheck, ownership, home }: TaskDependencies,
  guest: GuestId,
): boolean {
  const [record, view] = [startCheck.recordOf(guest), ownership.guest(guest)];
  const isOwn = record === undefined || (record.host === versionHost(home.self) && record.applied);
  const isUnclaimed = (view?.claim?.owner ?? home.self) === home.self;
  return (
    isOwn &&
    isUnclaimed &&
    isRecordCurrent(records.get(guest), view?.requiredRecord) &&
    recorder.machine.home.isKeptOff(guest)
  );
}

/** Gives a guest that is off at its home the domain that a deletion or a rename has left it without. */
export async function redefine({ preparer }: TaskDependencies, guest: GuestId): Promise<void> {
  const why = await preparer.redefine(guest);
  if (why !== undefined) throw refusal(`the state of ${guest} is not here: ${why}`);
}

export async function recordAtHome({ recorder }: TaskDependencies, guest: GuestId): Promise<void> {
  // The recorder reports its own failures, and tries again.
  await promiseOf(recorder.machine.home.record(guest)).catch(() => {});
}

/** @throws AgentError if some storage does not respond */
export async function inspect(
  { policy, home }: TaskDependencies,
  disks: readonly (DiskSource | string)[],
): Promise<readonly InspectedDisk[]> {
  const sources = disks.map((disk) => (typeof disk === "string" ? sourceAt(disk) : disk));
  const found = await inspectDisks(sources, diskHost(policy.resolveVolume), home.self);
  for (const [index, { status }] of found.entries())
    if (status.is === "unknown") throw refusal(`${sources[index]?.place} cannot be checked: ${status.why}`);
  return found;
}

export function requireImages({ hypervisors }: TaskDependencies, guest: GuestId): void {
  if (!hypervisors.hasMemory(guest) || !hypervisors.uriOf(guest).startsWith("qemu"))
    throw refusal(`this needs the images of a KVM guest, and ${guest} has none`);
}

export function openImages(deps: TaskDependencies, guest: GuestId): Promise<GuestImages> {
  requireImages(deps, guest);
  return GuestImages.open(deps.hypervisors.uriOf(guest), guest);
}

/** Undefined if the guest has no process on this host. */
export async function openIfActive(deps: TaskDependencies, guest: GuestId): Promise<GuestImages | undefined> {
  if ((await definedXml(deps, guest)) === undefined) return undefined;
  const images = await openImages(deps, guest);
  let isActive = false;
  try {
    isActive = await images.isActive();
    return isActive ? images : undefined;
  } finally {
    if (!isActive) await images[Symbol.asyncDispose]();
  }
}

export async function readTaskGuest(
  deps: TaskDependencies,
  guest: GuestId,
  images: GuestImages,
  jobId: string,
): Promise<TaskGuest> {
  const [isActive, definition] = [await images.isActive(), await images.definition()];
  return { deps, guest, jobId, images, isActive, definition, disks: await readTaskDisks(deps, definition) };
}

export async function readTaskDisks(deps: TaskDependencies, definition: XmlElement): Promise<readonly TaskDisk[]> {
  const [written, elements] = [writtenDisks(definition), disksByTarget(definition)];
  const found = await inspect(
    deps,
    written.map(({ source }) => source),
  );
  return written.map(({ target }, index) => {
    const here = found[index] as InspectedDisk;
    const element = elements.get(target) ?? definition;
    return {
      ...here,
      target,
      element,
      format: imageFormat(element) ?? "raw",
      file: here.stamp && here.path,
    };
  });
}

/** Returns `stem` with the extension, numbered if necessary so that no file has the name. */
export async function freePath(deps: TaskDependencies, stem: string, extension = ".qcow2"): Promise<string> {
  const paths = Array.from({ length: 50 }, (_, index) => `${stem}${index === 0 ? "" : `-${index + 1}`}${extension}`);
  const found = await inspect(deps, paths);
  const path = paths.find((_, index) => found[index]?.status.is === "missing");
  if (path === undefined) throw refusal(`${paths[0]} exists or cannot be inspected, and so do its numbered variants`);
  return path;
}

/** Names the command for a logical volume, which Berth does not change because other hosts may share its group. */
export function lvmHint(path: string | undefined, command: string): string {
  return /^\/dev\/[^/]+\/[^/]+$/.test(path ?? "") ? `, on LVM with \`${command} ${path}\`` : "";
}

/** The definition of a guest that is off can have a disk on which it would not be started. */
export async function requireUsableDisks(deps: TaskDependencies, guest: GuestId, definition: XmlElement, use: DiskUse) {
  const check = () => promiseOf(deps.startCheck.commandObstacle(guest, writeXml(definition), use));
  if ((await check()) === undefined) return;
  // The operator may just have put another file in place, which becomes the disk once the home has recorded it.
  await recordAtHome(deps, guest);
  const why = await check();
  if (why !== undefined) throw refusal(`${guest} cannot be used as it is, because ${why}`);
}
