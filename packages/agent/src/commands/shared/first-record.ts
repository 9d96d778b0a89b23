import type { GuestId } from "@berth/claims";
import { idOf } from "@berth/records/state-record";
import { promiseOf } from "../../core/tasks.ts";
import { defineFirst } from "../../guests/definitions/next-definition.ts";
import { refusal, type TaskDependencies } from "./task-context.ts";
import { until } from "./until.ts";

const spreadMs = 30_000;

/**
 * Returns the id of a guest that is off at this host. One that has never run gets its id and its first record now.
 * @param id the id to give it. @default a random one
 */
export async function requireId(deps: TaskDependencies, guest: GuestId, signal: AbortSignal, id?: string) {
  if (deps.startCheck.recordOf(guest) === undefined) {
    await defineFirst(deps, guest, "it needs an id");
    const epochFloor = deps.rebuild.keeper.epochFloor(guest, "quorum") ?? 0;
    await promiseOf(deps.recorder.machine.home.recordFirst(guest, epochFloor, id));
    await awaitSpread(deps, guest, signal);
  }
  const record = deps.startCheck.recordOf(guest);
  if (record === undefined) throw refusal(`${guest} is not recorded`);
  return idOf(record);
}

/** No claim names the record of a guest that is off, so only the other hosts' copies protect it from this host's loss. */
export function awaitSpread(deps: TaskDependencies, guest: GuestId, signal: AbortSignal): Promise<void> {
  return until(`the other hosts have not got the record of ${guest}`, spreadMs, signal, async () => {
    const record = deps.records.get(guest);
    return record !== undefined && deps.pools.records.hasSpread(guest, record);
  });
}
