/** Turns a guest command into the steps of a job, without changing anything. */

import { randomUUID } from "node:crypto";
import { guestOf } from "@berth/records/jobs/job";
import type { BerthConfig } from "@berth/runtime/config/berth-config";
import * as z from "zod";
import { type GuestJob, newJob } from "../jobs/engine/job-schema.ts";
import { editInWorker } from "../jobs/policy-edits/edit-worker.ts";
import { refuseProtected } from "../jobs/policy-edits/guest-conflicts.ts";
import type { GuestEdit } from "../jobs/policy-edits/guest-edit.ts";
import { refusal } from "../operations/host-checks.ts";
import { text } from "../operations/operation.ts";
import type { JobItem } from "../status/items/job-items.ts";
import { guestCommandSchema, rowOf } from "./command-table.ts";
import { confirmationOf, confirmationSchema, guestSubject, requireConfirmed } from "./confirmation.ts";
import type { FleetAccess } from "./fleet-access.ts";
import type { JobPlan } from "./job-plan.ts";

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
  plan: confirmationSchema
    .optional()
    .describe(
      "The `confirmation` from the dry run. The job is refused if its guest, disks, backup, snapshot or steps have changed since.",
    ),
  operator: text.optional(),
  policy_token: text
    .optional()
    .describe(
      "The file jobs/policy-token of the state directory. A command needs it unless its `x-right` is `socket`.",
    ),
});

export type JobRequest = z.infer<typeof jobRequestSchema>;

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

/** @throws AgentError */
export async function planJob(
  {
    command,
    id = randomUUID(),
    paths: confirmed,
    plan: confirmation,
    operator,
  }: JobRequest & { readonly operator: string },
  fleet: FleetAccess,
  readConfig: () => Promise<BerthConfig>,
): Promise<{ readonly plan: JobPlan; readonly job: GuestJob }> {
  const row = rowOf(command);
  const [guests, commandText, { self, rollout }] = [row.guests(command), row.text(command), await fleet.rollout()];
  if (row.discardsState?.(command)) {
    const { promises, guarded } = (await fleet.snapshot()).policy;
    for (const each of [...promises, ...guarded])
      if (each.kind === "guest" && each.name === guests[0]) refuseProtected(each);
  }
  const preview = async (edit: GuestEdit) =>
    editInWorker({ command: commandText, config: await readConfig(), guest: guests[0], edit }, fleet);
  const checked = (await row.check?.(command, { fleet, id, preview, readConfig })) ?? { command, sentences: [] };
  const {
    host,
    effects = [],
    steps,
    backup = null,
    snapshot = null,
    ...planned
  } = await row.plan(checked.command, { fleet, id });
  const undeclared = steps.find(({ kind }) => !row.steps(command).includes(kind));
  if (undeclared !== undefined) throw new TypeError(`the row of ${command.kind} lacks the step ${undeclared.kind}`);
  const paths = steps.flatMap((step) => step.paths ?? []);
  const { files, ...guest } = guestSubject(guests[0], fleet);
  const subject = { ...guest, backup, snapshot };
  const shown = { id, subject, files, work: [commandText, ...steps.map(({ kind }) => kind), ...paths] };
  if (confirmation !== undefined) requireConfirmed(shown, confirmation);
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
  // An unchanged policy causes no convergence, so the guest's host is told to ask the guest again.
  const repeatsOn = effects.some(({ later }) => later === undefined) && policy?.unchanged !== false ? host : undefined;
  // Any other job on a name without a promise gives that name to a guest, who need not be its last one.
  const meansKnownGuest = fleet.backups?.guest(guestOf({ guests })) !== undefined || steps[0]?.kind === "retire";
  return {
    plan: {
      id,
      host: host ?? null,
      steps: steps.map(({ kind }) => kind),
      sentences: [...checked.sentences, ...planned.sentences],
      paths,
      subject,
      confirmation: confirmationOf(shown),
      effects,
      checked: true,
      ...(policy && { policy }),
    },
    job: newJob({
      id,
      guests,
      guestId: meansKnownGuest ? fleet.backups?.idOf(guestOf({ guests })) : undefined,
      steps: steps.map((step) => (step.kind === "policy" && repeatsOn !== undefined ? { ...step, repeatsOn } : step)),
      operator,
      command: commandText,
      origin: self,
      afterPolicy: rollout?.newest?.number ?? 0,
    }),
  };
}
