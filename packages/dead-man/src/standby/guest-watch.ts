import type { GuestId } from "@berth/claims";
import type { FenceDriver } from "@berth/drivers/fence-driver";
import { mayBeRunning } from "../agent-on-duty.ts";
import { type StandbyFiles, waiterOf } from "./standby-files.ts";

/** Returns the charter's guests that are off or paused, or whose writes wait. An unknown state counts as healthy. */
export async function guestsDown(
  files: StandbyFiles,
  openDriver: () => Promise<Pick<FenceDriver, "poll">>,
): Promise<ReadonlySet<GuestId>> {
  const { remote = [], replicas = [] } = files.read("guests") ?? {};
  const watched = (files.read("charter")?.guests ?? []).filter(({ guest }) => !remote.includes(guest));
  if (watched.length === 0) return new Set();
  const down = new Set(watched.map(({ guest }) => guest));
  for (const { guest, state } of await (await openDriver()).poll(watched))
    if (state === "running" || state === "unknown") down.delete(guest);
  for (const { guest, resource } of replicas) {
    const waiter = files.read(waiterOf(resource));
    if (waiter !== undefined && mayBeRunning(waiter)) down.add(guest);
  }
  return down;
}
