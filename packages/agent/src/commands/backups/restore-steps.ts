import type { JobStep } from "../../jobs/engine/job-schema.ts";
import { refusal } from "../../operations/host-checks.ts";
import type { FleetAccess } from "../fleet-access.ts";
import type { TaskOf } from "../shared/task-context.ts";

interface Switch {
  /** The steps that prepare the disks. */
  readonly before: readonly JobStep[];
  readonly use: TaskOf<"use-restored">;
  /** What the promise is to state afterward. */
  readonly disks: { key: string; xml: string }[];
  /** The guest must be off, and is kept off from the beginning. */
  readonly isKeptOff?: boolean | undefined;
}

/** Returns the steps that put a promised guest on other disks. */
export async function switchSteps(guest: string, { before, use, disks, isKeptOff }: Switch, fleet: FleetAccess) {
  const state = fleet.backups?.guest(guest)?.promise.state;
  if (state === "suspended")
    throw refusal(
      `${guest} is promised as suspended, and its memory belongs to its old disks`,
      'Promise it as "down" first.',
    );
  // A guest that cannot be stopped must be refused before its disks are copied.
  if (state !== "down") await fleet.operate({ command: { kind: "stop", guest, operator: "a restore" }, dry_run: true });
  const stop: JobStep[] = state === "down" ? [] : [{ kind: "stop", onlyIfOff: isKeptOff || use.isRefresh }];
  const steps: JobStep[] = [
    ...(isKeptOff ? [...stop, ...before] : [...before, ...stop]),
    { kind: use.kind, task: use },
    ...(state === "down" ? [] : [{ kind: "start" } as const]),
    { kind: "policy", edit: { kind: "move-disks", disks, dropped: use.dropped, isOptional: true } },
  ];
  return steps;
}
