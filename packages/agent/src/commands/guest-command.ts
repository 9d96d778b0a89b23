/** The row that declares a guest command. The API accepts the commands, so their field names are fixed. */

import type { HostId } from "@berth/claims";
import type { StepKind } from "@berth/records/jobs/job";
import type { BerthConfig } from "@berth/runtime/config/berth-config";
import * as z from "zod";
import { isLiteral } from "../converge/new-guest-schema.ts";
import type { GuestTask, TaskPlan } from "../guests/guest-calls.ts";
import type { JobStep } from "../jobs/engine/job-schema.ts";
import type { GuestEdit } from "../jobs/policy-edits/guest-edit.ts";
import { name } from "../operations/operation.ts";
import type { FleetAccess } from "./fleet-access.ts";
import type { Effect } from "./hardware/hardware-effects.ts";
import type { PlanSubject } from "./job-plan.ts";
import type { RemoteGuest } from "./shared/remote-guest.ts";

/** `socket`: access to the socket is enough. `root`: the request needs root's token. `policy`: it also needs a signer. */
export type Right = "socket" | "root" | "policy";

/** Every command responds with its job, or in a dry run with its plan (`job-plan.ts`). */
export interface CommandRow<Request extends z.ZodObject = z.ZodObject, Checked = z.infer<Request>> {
  /** The description in the OpenAPI document. */
  readonly summary: string;
  /** The agent applies it before it authorizes the request, so it must parse nothing large and open no path. */
  readonly request: Request;
  readonly right: Right;
  /** A client that runs as root needs no token, because scripts for release 0.4.0 send none. */
  readonly trustsRoot?: true;
  /** The command as typed after `berth`, without options. */
  text(command: z.infer<Request>): string;
  /** The names that no other job may use meanwhile. The first is the job's guest. */
  guests(command: z.infer<Request>): [string, ...string[]];
  /** Returns the same command under a name of its own, if it may run while the guest has a job that waits. */
  besideWaitingJob?(command: z.infer<Request>): z.infer<Request>;
  /** Every step that the plan can have. They decide whether the command needs a quorum, and waits for other jobs. */
  steps(command: z.infer<Request>): readonly StepKind[];
  /** Whether the command takes its present state from the guest, so that a protected guest refuses it. */
  discardsState?(command: z.infer<Request>): boolean;
  /** Refuses what is unsafe, and fills in the defaults. @throws AgentError */
  check?(command: z.infer<Request>, context: CheckContext): Promise<CheckedCommand<Checked>>;
  /** @throws AgentError */
  plan(command: Checked, context: PlanContext): Promise<PlannedCommand>;
}

export function commandRow<Request extends z.ZodObject, Checked = z.infer<Request>>(
  row: CommandRow<Request, Checked>,
): CommandRow<Request, Checked> {
  return row;
}

/** The parts of the row of a command on an existing guest. */
export function onGuest<Kind extends string, Shape extends z.ZodRawShape>(kind: Kind, shape: Shape) {
  return {
    request: z.strictObject({ kind: z.literal(kind), guest: name, ...shape }),
    text: ({ guest }: { readonly guest: string }) => `${kind} ${guest}`,
    guests: ({ guest }: { readonly guest: string }): [string] => [guest],
  };
}

export const literalField = z
  .string()
  .min(1)
  .max(4096)
  .refine(isLiteral, "must contain no variable's syntax or control character");
export const idField = z
  .string()
  .regex(/^[\w.-]{4,128}$/, "must be an id that `berth get former-guests` shows")
  .optional()
  .describe("The id of an earlier guest of this name, as in /v1/former-guests.");
export const pathField = literalField.startsWith("/");

export interface PlanContext {
  readonly fleet: FleetAccess;
  /** The job's UUID. New addresses derive from it, so that a job gets those that its dry run has shown. */
  readonly id: string;
}

export interface CheckContext extends PlanContext {
  readConfig(): Promise<BerthConfig>;
  /** Rejects if the policy would not accept the edit. */
  preview(edit: GuestEdit): Promise<unknown>;
}

export interface CheckedCommand<Command> {
  readonly command: Command;
  readonly sentences: readonly string[];
}

/** `backup` and `snapshot` are those that the command would use. A confirmation is bound to them. */
export interface PlannedCommand extends Partial<Pick<PlanSubject, "backup" | "snapshot">> {
  /** The host that has the guest. */
  readonly host?: HostId | undefined;
  readonly sentences: readonly string[];
  readonly effects?: readonly Effect[];
  readonly steps: readonly JobStep[];
}

export interface PlannedStep {
  readonly plan: TaskPlan;
  readonly step: JobStep;
}

export async function planTask(guest: RemoteGuest, task: GuestTask): Promise<PlannedStep> {
  const plan = await guest.plan(task);
  return {
    plan,
    step: { kind: task.kind, task, paths: plan.places ? [...(plan.paths ?? []), ...plan.places] : plan.paths },
  };
}
