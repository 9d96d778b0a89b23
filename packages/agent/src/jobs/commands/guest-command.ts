/** The commands that run as jobs. The API accepts them, so their field names are fixed. */
import type { HostId } from "@berth/claims";
import * as z from "zod";
import { isLiteral, newGuestSchema } from "../../converge/new-guest-schema.ts";
import type { GuestTask, TaskPlan } from "../../guests/guest-calls.ts";
import type { FleetAccess } from "../../operations/fleet-access.ts";
import { name } from "../../operations/operation.ts";
import type { JobStep } from "../engine/job-schema.ts";
import type { Effect } from "./hardware-effects.ts";
import type { RemoteGuest } from "./remote-guest.ts";

const { name: newName, hostClass, cpus, memoryMib, diskMib, pool } = newGuestSchema.shape;
const literal = z.string().min(1).max(4096).refine(isLiteral, "must contain no variable's syntax or control character");
const path = literal.startsWith("/");
const snapshotName = z
  .string()
  .regex(/^(?!\d+$)\w[\w.-]{0,62}$/, "use up to 63 ASCII letters, digits, dots and dashes, and not a mere number");

const command = <Kind extends string, Shape extends z.ZodRawShape>(kind: Kind, shape: Shape) =>
  z.strictObject({ kind: z.literal(kind), guest: name, ...shape });

export const guestCommandSchema = z.discriminatedUnion("kind", [
  z.strictObject({ kind: z.literal("new"), definition: newGuestSchema }),
  command("set", {
    cpus: cpus.optional(),
    pool: pool.describe("Moves the disks to this pool. It cannot be combined with other changes."),
    memory_mib: memoryMib.optional(),
    disks: z
      .array(z.strictObject({ target: name.optional(), size_mib: diskMib }))
      .max(26)
      .optional(),
  }),
  command("attach", {
    device: z.discriminatedUnion("kind", [
      z.strictObject({ kind: z.literal("disk"), size_mib: diskMib, pool }),
      z.strictObject({ kind: z.literal("image"), path, format: z.enum(["qcow2", "raw"]) }),
      z.strictObject({ kind: z.literal("cdrom"), path }),
      z.strictObject({ kind: z.enum(["bridge", "network"]), name: literal }),
    ]),
  }),
  command("detach", {
    device: z.strictObject({
      kind: z.enum(["disk", "bridge", "network", "mac", "cdrom"]),
      name: z.string().optional(),
    }),
  }),
  command("clone", { name: newName, host_class: hostClass.optional(), down: z.boolean().optional(), pool }),
  command("create-snapshot", { name: snapshotName }),
  command("revert-snapshot", { name }),
  command("delete-snapshot", { name }),
  command("delete", { disks: z.boolean().optional(), foreign_volumes: z.boolean().optional() }),
  /** `guest` is the name of the volume. */
  command("delete-volume", { pool: name, unknown_owner: z.boolean().optional() }),
  command("repair-replicas", {}),
]);

export type GuestCommand = z.infer<typeof guestCommandSchema>;
export type CommandOf<Kind extends GuestCommand["kind"]> = Extract<GuestCommand, { readonly kind: Kind }>;

export interface PlanContext {
  readonly fleet: FleetAccess;
  /** The job's UUID. New addresses derive from it, so that a job gets those that its dry run has shown. */
  readonly id: string;
}

export interface PlannedCommand {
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

/** The names that no other job may use meanwhile. The first is the job's guest. */
export function guestsOf(command: GuestCommand): [string, ...string[]] {
  if (command.kind === "new") return [command.definition.name];
  return command.kind === "clone" ? [command.guest, command.name] : [command.guest];
}

/** As typed after `berth`, without options. */
export function commandText(command: GuestCommand): string {
  if (command.kind === "delete-volume") return `pool delete-volume ${command.pool} ${command.guest}`;
  if (command.kind === "repair-replicas") return `pool repair ${command.guest}`;
  const words = [...command.kind.split("-").reverse(), guestsOf(command)[0]];
  return [...words, ...("name" in command ? [command.name] : [])].join(" ");
}
