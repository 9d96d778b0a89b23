import type { GuestId, HostId } from "@berth/claims";
import { disksByTarget, imageFormat, writtenDisks, type XmlElement } from "@berth/domain-xml";
import { GuestImages } from "@berth/drivers/libvirt/guest-images";
import { sourceAt } from "@berth/records/disks";
import { AgentError } from "@berth/runtime/agent-error";
import { type DiskSource, diskHost, type InspectedDisk, inspectDisks } from "@berth/storage";
import type { HostContext, Membership } from "../../core/host-context.ts";
import type { GuestTask, TaskPlan } from "../../guests/guest-calls.ts";
import type { HostHypervisors } from "../../guests/host-hypervisors.ts";
import type { MigrationRpc } from "../../migration/migration-rpc.ts";
import type { StateRecordStore } from "../../storage/records/state-record-store.ts";
import type { StateRecorder } from "../../storage/records/state-recorder.ts";

export interface TaskDependencies
  extends Pick<HostContext, "agent" | "config" | "home" | "policy" | "domains" | "ownership" | "eventLog"> {
  readonly membership: Membership;
  readonly hypervisors: Pick<HostHypervisors, "of" | "uriOf" | "hasMemory">;
  readonly records: Pick<StateRecordStore, "get" | "guests">;
  readonly recorder: Pick<StateRecorder, "machine">;
  readonly moves: { readonly rpc: Pick<MigrationRpc, "call" | "register"> };
}

export type TaskOf<Kind extends GuestTask["kind"]> = Extract<GuestTask, { readonly kind: Kind }>;

/** A task is planned twice: for the operator to confirm, and again just before it runs. */
export interface PlannedTask extends TaskPlan {
  /** What another host needs to recover the task, as JSON. A quorum stores it before `run` is called. */
  readonly intent?: object;
  /** Whether the task changes files that only this host can reach, so that no other host can recover it. */
  readonly isLocal?: boolean;
  run(control: TaskControl): Promise<void>;
}

export interface TaskControl {
  /** Aborts when the operator cancels, the agent stops or the host loses its lease. */
  readonly signal: AbortSignal;
  onProgress(fraction: number): void;
  warn(text: string): void;
  /** Replaces the intent at a quorum. Rejects if there is none, or if another host has taken the job over. */
  save(intent: object): Promise<void>;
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

export type TaskRecoveries = { readonly [Kind in GuestTask["kind"]]?: TaskRecovery<TaskOf<Kind>> };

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

/** The message reaches the operator through a call, which carries no separate remedy. */
export function refusal(message: string): AgentError {
  return new AgentError("OPERATION_INVALID", message);
}

export function guestHosts({ membership }: TaskDependencies): readonly HostId[] {
  return membership.members.members.flatMap(({ hostId, hypervisor, role }) =>
    hypervisor && role !== "observer" ? hostId : [],
  );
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

export function openImages({ hypervisors }: TaskDependencies, guest: GuestId): Promise<GuestImages> {
  const uri = hypervisors.uriOf(guest);
  if (!hypervisors.hasMemory(guest) || !uri.startsWith("qemu"))
    throw refusal(`this needs the images of a KVM guest, and ${guest} has none`);
  return GuestImages.open(uri, guest);
}

export async function readTaskGuest(
  deps: TaskDependencies,
  guest: GuestId,
  images: GuestImages,
  jobId: string,
): Promise<TaskGuest> {
  const [isActive, definition] = [await images.isActive(), await images.definition()];
  const [written, elements] = [writtenDisks(definition), disksByTarget(definition)];
  const found = await inspect(
    deps,
    written.map(({ source }) => source),
  );
  const disks = written.map(({ target }, index) => {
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
  return { deps, guest, jobId, images, isActive, definition, disks };
}

/** Returns `stem` with the extension, numbered if necessary so that no file has the name. */
export async function freePath(deps: TaskDependencies, stem: string, extension = ".qcow2"): Promise<string> {
  const paths = Array.from({ length: 50 }, (_, index) => `${stem}${index === 0 ? "" : `-${index + 1}`}${extension}`);
  const found = await inspect(deps, paths);
  const path = paths.find((_, index) => found[index]?.status.is === "missing");
  if (path === undefined) throw refusal(`${paths[0]} exists or cannot be inspected, and so do its numbered variants`);
  return path;
}
