/** The commands that run as jobs. The agent, the CLI, Cockpit and the OpenAPI document all read this table. */

import { stepTraits } from "@berth/records/jobs/job";
import * as z from "zod";
import { backUp, verifyBackups } from "./backups/backup.ts";
import { testBackup } from "./backups/backup-test.ts";
import { deleteBackups } from "./backups/delete-backups.ts";
import { restore } from "./backups/restore.ts";
import { clone } from "./clone/clone.ts";
import { deleteGuest } from "./delete/delete.ts";
import type { CommandRow } from "./guest-command.ts";
import { attach } from "./hardware/attach.ts";
import { detach } from "./hardware/detach.ts";
import { set } from "./hardware/set.ts";
import { importOva } from "./import/import.ts";
import { newGuest } from "./new/new.ts";
import { rename } from "./rename/rename.ts";
import { createSnapshot, deleteSnapshot, revertSnapshot } from "./snapshots/snapshot.ts";
import { deleteVolume } from "./volumes/pools.ts";
import { repairReplicas, verifyReplicas } from "./volumes/replicas.ts";

const rows = [
  newGuest,
  set,
  attach,
  detach,
  clone,
  rename,
  createSnapshot,
  revertSnapshot,
  deleteSnapshot,
  deleteGuest,
  deleteVolume,
  repairReplicas,
  verifyReplicas,
  backUp,
  verifyBackups,
  deleteBackups,
  testBackup,
  restore,
  importOva,
] as const;

type Request = (typeof rows)[number]["request"];
export type GuestCommand = z.infer<Request>;
export type CommandOf<Kind extends GuestCommand["kind"]> = Extract<GuestCommand, { readonly kind: Kind }>;

export const guestCommands = new Map(
  rows.map((row) => [row.request.shape.kind.value, row as unknown as CommandRow<z.ZodObject, unknown>]),
);

export const guestCommandSchema = z.discriminatedUnion(
  "kind",
  rows.map(({ request, summary, right }) => request.meta({ description: summary, "x-right": right })) as [
    Request,
    ...Request[],
  ],
);

export function rowOf({ kind }: Pick<GuestCommand, "kind">): CommandRow<z.ZodObject, unknown> {
  return guestCommands.get(kind) as CommandRow<z.ZodObject, unknown>;
}

export const commandText = (command: GuestCommand) => rowOf(command).text(command);
export const guestsOf = (command: GuestCommand) => rowOf(command).guests(command);

const traitsOf = (command: GuestCommand) =>
  rowOf(command)
    .steps(command)
    .map((kind) => stepTraits[kind]);

/** Whether the command changes at most a promise, so that the CLI waits for a conflicting job instead of failing. */
export function waitsForOtherJobs(command: GuestCommand): boolean {
  return traitsOf(command).every(({ isPolicyOnly, onlyChecks }) => isPolicyOnly ?? onlyChecks);
}

/** Whether the command's plan may turn out to be a mere push of the policy, which needs no quorum. */
export function mayOnlyPush(command: GuestCommand): boolean {
  return traitsOf(command).every(({ isPolicyOnly, isDeferrable }) => isPolicyOnly ?? isDeferrable);
}
