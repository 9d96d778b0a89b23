/** A guest command whose progress a quorum has stored. Jobs are stored and sent, so their field names are fixed. */
import type { AgentRunId, GuestId, HostId, SeenClaim } from "@berth/claims";

interface StepTraits {
  /** A completed step can be taken back. After any other step, its job can only go forward. */
  readonly isReversible?: true;
  /** Running the step again does no harm, and is how it is recovered. */
  readonly isRepeatable?: true;
  /** The step discards the state that the operator saw, so it does not begin after an interruption. */
  readonly isDestructive?: true;
  /** The guest's hypervisor takes no part in the step, or the guest may need its recovery in order to fail over. */
  readonly runsAnywhere?: true;
  /** The step pushes a policy or waits for its effect, and does nothing else. */
  readonly isPolicyOnly?: true;
  /** The step changes neither the guest nor a file of it. */
  readonly onlyChecks?: true;
  /** A plan can leave the step out, and then needs no quorum. The guest's first start does its work. */
  readonly isDeferrable?: true;
  /** The step stops, starts or deletes the guest, which a hold forbids. */
  readonly changesPower?: true;
  /** The step may mirror the disks of a running guest, or switch it to other images. */
  readonly switches?: true;
  /** The step's paths become disks of its guest: files that it has created, or an existing one. */
  readonly gives?: "created" | "existing";
}

const traits = {
  stop: { changesPower: true, isReversible: true, runsAnywhere: true },
  start: { changesPower: true, isRepeatable: true, runsAnywhere: true },
  policy: { isPolicyOnly: true, isRepeatable: true, runsAnywhere: true },
  /** Promises the guest as deleted. */
  retire: { isPolicyOnly: true, changesPower: true, isDestructive: true, runsAnywhere: true },
  undefine: { isPolicyOnly: true, isRepeatable: true, runsAnywhere: true },
  /** Removes the promise of a deleted guest. */
  forget: { isPolicyOnly: true, isRepeatable: true, runsAnywhere: true },
  "new-disk": { gives: "created", isReversible: true, isDeferrable: true },
  "create-disk": { gives: "created", isReversible: true },
  "use-disk": { gives: "existing", isReversible: true, onlyChecks: true },
  "grow-disk": {},
  clone: { switches: true, gives: "created", isReversible: true },
  "create-snapshot": { switches: true },
  "revert-snapshot": { switches: true, isDestructive: true, runsAnywhere: true },
  "delete-snapshot": { switches: true, runsAnywhere: true },
  "delete-disks": { runsAnywhere: true },
  "delete-volumes": { runsAnywhere: true },
  "move-disk": { switches: true, gives: "created" },
  "repair-replicas": {},
  "verify-replicas": {},
  /** These two change nothing of a guest, so they never count as begun, and wait whenever they have to yield. */
  "back-up": { runsAnywhere: true },
  "verify-backups": { onlyChecks: true, runsAnywhere: true },
  "delete-backups": { runsAnywhere: true },
  "test-backup": { runsAnywhere: true },
  /** Checks the state to which an undone restore returns. */
  "check-former": { isReversible: true, runsAnywhere: true },
  /** Deletes the copy of another fleet's guest that a newer one has replaced. */
  "delete-copy": { runsAnywhere: true },
  /** Gives a guest that is off its id, unless it has one. */
  identify: { isReversible: true, isRepeatable: true, onlyChecks: true, isDeferrable: true },
  /** Defines a renamed guest under its new name. */
  "take-name": { isRepeatable: true, runsAnywhere: true },
  /** Fills new volumes from a backup. */
  restore: { gives: "created", isReversible: true, runsAnywhere: true },
  /** Gives a guest that is off its restored disks and firmware state. */
  "use-restored": { isRepeatable: true, runsAnywhere: true },
  /** Fills new volumes from an OVA. */
  "convert-ova": { gives: "created", isReversible: true, runsAnywhere: true },
  /** Waits until its host follows the policy that promises a new guest, so that the guest can be stopped. */
  "await-promise": { isRepeatable: true, runsAnywhere: true },
} satisfies Record<string, StepTraits>;

export type StepKind = keyof typeof traits;
export const stepTraits: Readonly<Record<StepKind, StepTraits>> = traits;

/** Identifies one host's turn at a job. */
export interface JobBallot {
  readonly round: number;
  readonly host: HostId;
}

export interface JobFailure {
  readonly code: string;
  readonly message: string;
  readonly remedy?: string | undefined;
  /** The step has changed nothing, and would be refused again. */
  readonly isFinal?: boolean | undefined;
  /** The step has changed nothing, and its obstacle passes by itself. It is never stored. */
  readonly isPassing?: boolean | undefined;
}

export interface Job extends JobBallot {
  readonly id: string;
  /** The job's guest, and the name of its clone. Unfinished jobs have no name in common. */
  readonly guests: readonly GuestId[];
  readonly steps: readonly { readonly kind: StepKind }[];
  /** Counts the writes of the job, from 1. */
  readonly serial: number;
  /** `failed`: the job could be neither completed nor undone, and has kept all data. */
  readonly phase: "forward" | "backward" | "done" | "undone" | "failed";
  /** The number of steps that are in effect, and thus the index of the next one. */
  readonly at: number;
  /** Whether the next step may have changed something. */
  readonly hasBegun: boolean;
  /** The only host that can reach the job's files. */
  readonly boundTo?: HostId | undefined;
  /** The agent run that has this turn, if the job needs a lease. */
  readonly run?: AgentRunId | undefined;
  /** Set if the current step has begun on the guest's owner. */
  readonly beganUnder?: SeenClaim | undefined;
  /** Only in a job that an earlier release has stored: the host of release 0.3.0 that performed its tasks. */
  readonly taskHost?: HostId | undefined;
  /** No quorum stored the job when it began, so its host continues it without one. */
  readonly withoutQuorum?: boolean | undefined;
  /** Why the job cannot continue now. */
  readonly waitsFor?: string | undefined;
  readonly failure?: JobFailure | undefined;
}

const backupPrefix = "backup/";

/** A backup has a name of its own, so that it refuses no other job of its guest. */
export function backupJobName(guest: GuestId): GuestId {
  return backupPrefix + guest;
}

/** Returns the guest on whose host the job runs. */
export function guestOf({ guests: [name = ""] }: Pick<Job, "guests">): GuestId {
  return name.startsWith(backupPrefix) ? name.slice(backupPrefix.length) : name;
}

export function isFinished({ phase }: Pick<Job, "phase">): boolean {
  return phase !== "forward" && phase !== "backward";
}

/** A job that does no more than `berth policy push` can run without a quorum, as that command can. */
export function needsQuorum({ steps }: Pick<Job, "steps">): boolean {
  return steps.some(({ kind }) => !stepTraits[kind].isPolicyOnly);
}

/** Whether the step works on the guest's disks or process, so that two hosts must never perform it at once. */
export function isExclusive(kind: StepKind | undefined): boolean {
  return kind !== undefined && !stepTraits[kind].isPolicyOnly && !stepTraits[kind].changesPower;
}

export function needsLease({ steps, taskHost }: Pick<Job, "steps" | "taskHost">): boolean {
  return taskHost === undefined && steps.some(({ kind }) => isExclusive(kind));
}

export function continuesAlone({ withoutQuorum, host }: Job, self: HostId): boolean {
  return withoutQuorum === true && host === self;
}

/** Whether a step is in effect that cannot be taken back. */
export function isCommitted({ steps, at }: Job): boolean {
  return steps.slice(0, at).some(({ kind }) => !stepTraits[kind].isReversible);
}

/** The step that the job is performing or taking back. */
export function currentStep({ steps, at, phase }: Job): StepKind | undefined {
  return steps[phase === "backward" ? at - 1 : at]?.kind;
}

export function compareBallots(a: JobBallot, b: JobBallot): number {
  return a.round - b.round || Number(a.host > b.host) - Number(a.host < b.host);
}

/**
 * Whether this is a job's first version, or the withdrawal of that. Neither needs a majority's consent, and several
 * hosts may have written one, because a client may repeat its request with the same id on another host.
 */
export function isProposal({ round, serial, phase }: Job): boolean {
  return round === 0 && (serial === 1 || (serial === 2 && phase === "undone"));
}

/** A job is marked as finished only after its last effect, so that version outranks those of any ballot. */
export function compareJobs(a: Job, b: Job): number {
  return (
    Number(isProposal(b)) - Number(isProposal(a)) ||
    Number(isFinished(a)) - Number(isFinished(b)) ||
    compareBallots(a, b) ||
    a.serial - b.serial
  );
}
