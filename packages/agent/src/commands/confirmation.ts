/**
 * Binds a confirmation to the plan that was shown. A dry run returns a token with a digest of each thing that the plan
 * concerns, and a request that repeats the token is refused if any of them has changed since.
 */
import { hash } from "node:crypto";
import { writtenDisks } from "@berth/domain-xml";
import { idOf } from "@berth/records/state-record";
import { disksOf } from "@berth/records/written-disks";
import { AgentError } from "@berth/runtime/agent-error";
import * as z from "zod";
import { statedDevices } from "../jobs/policy-edits/hardware-edits.ts";
import type { FleetAccess } from "./fleet-access.ts";
import type { PlanSubject } from "./job-plan.ts";

export const confirmationSchema = z
  .string()
  .regex(/^[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12}\.[\da-f]{40}$/, "must be the token that a dry run has returned");

export interface ShownPlan {
  readonly id: string;
  readonly subject: PlanSubject;
  /** The fingerprints of the guest's disks, because another file may take the path of one. */
  readonly files: readonly unknown[];
  /** The command, its steps and its files. */
  readonly work: readonly string[];
}

const digestChars = 8;
const otherWork = "it would now take other steps, or concern other files";

const parts: readonly (readonly [read: (plan: ShownPlan) => unknown, change: (subject: PlanSubject) => string])[] = [
  [({ subject }) => subject.guest, ({ guest }) => (guest ? `${guest.name} is another guest now` : "the guest is gone")],
  [
    ({ subject, files }) => [subject.disks, files],
    ({ disks }) => `the guest has other disks now (${disks.join(", ") || "none"})`,
  ],
  [({ subject }) => subject.backup, ({ backup }) => (backup ? `it would now use the backup ${backup}` : otherWork)],
  [
    ({ subject }) => subject.snapshot,
    ({ snapshot }) => (snapshot ? `the snapshot is now ${snapshot.name} of ${snapshot.created_at}` : otherWork),
  ],
  [({ work }) => work, () => otherWork],
];

export function confirmationOf(plan: ShownPlan): string {
  const digests = parts.map(([read]) => hash("sha256", JSON.stringify(read(plan))).slice(0, digestChars));
  return `${plan.id}.${digests.join("")}`;
}

/** New files are named after the job, so a confirmed plan keeps its id. */
export function idIn(confirmation: string | undefined): string | undefined {
  return confirmation?.split(".")[0];
}

/** @throws AgentError REFUSED with the condition PLAN_CHANGED */
export function requireConfirmed(plan: ShownPlan, confirmation: string): void {
  const digestAt = (token: string, index: number) =>
    token.split(".")[1]?.slice(index * digestChars, (index + 1) * digestChars);
  const now = confirmationOf(plan);
  const changed = parts.find((_, index) => digestAt(now, index) !== digestAt(confirmation, index));
  if (changed === undefined) return;
  throw new AgentError(
    "REFUSED",
    `the plan has changed since it was shown, so nothing was done: ${changed[1](plan.subject)}`,
    {
      remedy: "Repeat the command, and check its new plan.",
      condition: "PLAN_CHANGED",
    },
  );
}

/**
 * Describes the guest that has this name, even a deleted one whose disks remain. A successor may get its UUID and its
 * paths, but then follows one more deletion. A start, or a move on shared storage, changes nothing here.
 */
export function guestSubject(
  name: string,
  { backups }: FleetAccess,
): Pick<PlanSubject, "guest" | "disks"> & Pick<ShownPlan, "files"> {
  const [record, promised] = [backups?.recordOf(name), backups?.guest(name)];
  if ((record ?? promised) === undefined) return { guest: null, disks: [], files: [] };
  const disks = [
    ...(record?.disks ?? []),
    ...disksOf(record?.xml ?? ""),
    ...writtenDisks(statedDevices(promised?.promise)),
  ];
  return {
    guest: {
      name,
      id: record ? idOf(record) : null,
      uuid: record?.uuid ?? promised?.identity?.uuid ?? null,
      after_epoch: record?.extension?.deletedEpoch ?? promised?.identity?.deletedEpoch ?? 0,
      promised: promised !== undefined,
    },
    disks: [...new Set(disks.map(({ source }) => source.place))].sort(),
    files: (record?.disks ?? []).map(({ ids, inode }) => inode ?? ids[0]),
  };
}
