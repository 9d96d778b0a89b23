/** Turns a guest command into the steps of a job, without changing anything. */

import { randomUUID } from "node:crypto";
import type { HostId } from "@berth/claims";
import type { StepKind } from "@berth/records/jobs/job";
import type { BerthConfig } from "@berth/runtime/config/berth-config";
import * as z from "zod";
import type { FleetAccess } from "../../operations/fleet-access.ts";
import { hasQuorum, refusal } from "../../operations/host-checks.ts";
import { text } from "../../operations/operation.ts";
import type { PolicyContent } from "../../policy/rollout/policy-bundle.ts";
import type { JobItem } from "../../status/items/job-items.ts";
import type { WantedGuest } from "../../status/views/push-capacity.ts";
import { type GuestJob, newJob } from "../engine/job-schema.ts";
import { editInWorker } from "../policy-edits/edit-worker.ts";
import type { GuestEdit } from "../policy-edits/guest-edit.ts";
import { planAttach } from "./attach.ts";
import { planClone, planNew, refuseExisting } from "./create.ts";
import { planDelete } from "./delete.ts";
import { planDetach } from "./detach.ts";
import { commandText, guestCommandSchema, guestsOf } from "./guest-command.ts";
import type { Effect } from "./hardware-effects.ts";
import { planRepair, planVolumeDeletion } from "./pools.ts";
import { planSet } from "./set.ts";
import { planSnapshot } from "./snapshot.ts";

export const jobRequestSchema = z.strictObject({
  command: guestCommandSchema,
  dry_run: z.boolean().optional(),
  id: z
    .uuid()
    .lowercase()
    .optional()
    .describe("The id from the dry run. A repeated request returns the job of this id."),
  paths: z
    .array(z.string())
    .readonly()
    .optional()
    .describe("The paths from the dry run. The job is refused if it would create or delete others."),
  operator: text.optional(),
  policy_token: text
    .optional()
    .describe("The file jobs/policy-token of the state directory. Commands that change the policy need it."),
});

export type JobRequest = z.infer<typeof jobRequestSchema>;

/** Sent in API responses, so its field names are fixed. */
export interface JobPlan {
  readonly id: string;
  /** The host that has the guest. */
  readonly host: HostId | null;
  readonly steps: readonly StepKind[];
  readonly sentences: readonly string[];
  /** The files that the job creates or deletes. */
  readonly paths: readonly string[];
  readonly effects: readonly Effect[];
  /** The policy that the job would push, unless it changes none. */
  readonly policy?: PolicyContent & {
    readonly unchanged: boolean;
    readonly notes: readonly string[];
    /** The changed guests that need a host. Absent if the policy may affect other guests too. */
    readonly guests?: readonly WantedGuest[] | undefined;
  };
}

/** The agent's API for jobs. */
export interface JobApi {
  plan(request: JobRequest): Promise<JobPlan>;
  /** Resolves once the job is stored. */
  submit(request: JobRequest): Promise<JobItem>;
  /** @param id or its first characters */
  get(id: string): Promise<JobItem>;
  /** With `force`, a waiting job is given up as it stands. */
  cancel(
    id: string,
    options: { readonly operator?: string | undefined; readonly force?: boolean | undefined },
  ): Promise<JobItem>;
}

const planners = {
  new: planNew,
  set: planSet,
  attach: planAttach,
  detach: planDetach,
  clone: planClone,
  "create-snapshot": planSnapshot,
  "revert-snapshot": planSnapshot,
  "delete-snapshot": planSnapshot,
  delete: planDelete,
  "delete-volume": planVolumeDeletion,
  "repair-replicas": planRepair,
};

/** @throws AgentError */
export async function planJob(
  { command, id = randomUUID(), paths: confirmed, operator }: JobRequest & { readonly operator: string },
  fleet: FleetAccess,
  readConfig: () => Promise<BerthConfig>,
): Promise<{ readonly plan: JobPlan; readonly job: GuestJob }> {
  const [guests, { self, rollout }] = [guestsOf(command), await fleet.snapshot()];
  const preview = async (edit: GuestEdit) =>
    editInWorker({ command: commandText(command), config: await readConfig(), guest: guests[0], edit }, fleet);
  if (command.kind === "new") {
    // A name that is taken explains more than its disk, which exists too.
    await preview({ kind: "new", guest: command.definition });
    await refuseExisting(guests[0], fleet);
  }
  const planned = await planners[command.kind](command as never, { fleet, id });
  const { host, sentences, effects = [] } = planned;
  // Work on storage needs a quorum. Outside a pool, the guest's first start can create its disk instead.
  const defersDisk =
    command.kind === "new" && command.definition.pool === undefined && !hasQuorum(await fleet.snapshot());
  const steps = planned.steps.filter(({ kind }) => !defersDisk || kind !== "new-disk");
  const paths = steps.flatMap((step) => step.paths ?? []);
  const unconfirmed = paths.filter((path) => confirmed?.includes(path) === false);
  if (unconfirmed.length > 0)
    throw refusal(`the command would now also concern ${unconfirmed.join(", ")}, so nothing was done`, "Repeat it.");
  const [edit] = steps.flatMap((step) => step.edit ?? []);
  const edited = edit && (await preview(edit));
  const policy = edited && {
    entry: edited.push.entry,
    bundle: edited.push.bundle,
    digest: edited.push.digest,
    unchanged: edited.isUnchanged,
    notes: edited.notes,
    guests: edited.sizes,
  };
  return {
    plan: {
      id,
      host: host ?? null,
      steps: steps.map(({ kind }) => kind),
      sentences,
      paths,
      effects,
      ...(policy && { policy }),
    },
    job: newJob({
      id,
      guests,
      steps,
      operator,
      command: commandText(command),
      origin: self,
      afterPolicy: rollout?.newest?.number ?? 0,
    }),
  };
}
