/** In a migration begun with `virsh` or virt-manager, libvirt transfers the guest and Berth transfers the claim. */

import { setTimeout as delay } from "node:timers/promises";
import type { MigrationDriver } from "@berth/drivers/migration-driver";
import { guestWord } from "@berth/model";
import { AgentError } from "@berth/runtime/agent-error";
import { offeredDisks } from "../disks/disk-images.ts";
import { refuseIfAwaitingDisk } from "./awaited-disk.ts";
import { readCheckpoints } from "./carry-checkpoints.ts";
import type { Departure } from "./departure.ts";
import { ProgressTracker } from "./progress-tracker.ts";

/** Short because the guest may stay paused until the source notices that the migration has ended. */
const pollMs = 40;

export async function followManualMigration(
  departure: Departure,
  mover: MigrationDriver,
  ticket: string,
  ready: () => void,
): Promise<void> {
  const { context, guest, to, signal } = departure;
  refuseIfAwaitingDisk(context, guest);
  const disks = await offeredDisks((await mover.describe()).disks);
  // Refuse unshared disks: after a failure, no host could tell which of the two files is the guest's disk.
  const { lacksDisk, obstacle } = await context.rpc.call(to, "examine", { guest, disks }, signal);
  if (obstacle?.code === "BACKING_IMAGE") throw new AgentError("OPERATION_INVALID", `on ${to}: ${obstacle.why}`);
  if (lacksDisk)
    throw new AgentError(
      "OPERATION_INVALID",
      `its disks are not shared: \`berth move ${guestWord(guest)} --to ${to}\` copies them`,
    );
  const carryCheckpoints = await readCheckpoints(departure, mover, false);
  ready();
  const tracker = new ProgressTracker();
  for (let progress = await mover.progress(); progress !== undefined; await delay(pollMs)) {
    departure.updateStatus(tracker.read(progress, performance.now()).item);
    if (signal.aborted) await mover.abort();
    // QEMU may exit during the query, so retry once.
    progress = await mover.progress().catch(() => mover.progress());
    if (progress === undefined) break;
  }
  if (!(await mover.hasLeft())) throw new AgentError("OPERATION_FAILED", "the manual migration did not complete");
  await departure.handOver(ticket);
  await carryCheckpoints();
}
