/** libvirt migrates checkpoint bitmaps but not their metadata, without which the next incremental backup fails. */
import type { MigrationDriver } from "@berth/drivers/migration-driver";
import { reasonOf } from "@berth/runtime/agent-error";
import type { Departure } from "./departure.ts";

/**
 * Reads the checkpoints while the migration keeps them from changing. Neither this function nor the returned one
 * rejects.
 *
 * @param validate whether the destination can check the bitmaps immediately; those of a shared disk are loaded only
 * when the guest resumes
 * @param isInstalled whether the destination receives them before the migration, so that only that check remains
 * @returns a function that transfers the checkpoints once the guest has left
 */
export async function readCheckpoints(
  { context, id, guest, to }: Pick<Departure, "context" | "id" | "guest" | "to">,
  { checkpoints }: Pick<MigrationDriver, "checkpoints">,
  validate: boolean,
  isInstalled = false,
): Promise<() => Promise<void>> {
  if (checkpoints === undefined) return async () => {};
  const warn = (text: string) => context.eventLog.write({ level: "warning", code: "CHECKPOINTS_LOST", guest, text });
  const notCarried = (error: unknown) =>
    warn(
      `the backup checkpoints of ${guest} were not transferred to ${to} (${reasonOf(error)}): make the next backup a full one`,
    );
  let texts: readonly string[];
  try {
    texts = await checkpoints.read();
  } catch (error) {
    return async () => notCarried(error);
  }
  return async () => {
    let broken = 0;
    try {
      // Needed even if the guest has no checkpoints: those from its last stay there may have been deleted since.
      if (!isInstalled) await context.rpc.call(to, "forgetCheckpoints", { id, snapshots: true });
      for (const xml of isInstalled && !validate ? [] : texts)
        if (!(await context.rpc.call(to, "defineCheckpoint", { id, xml, validate })).intact) broken += 1;
    } catch (error) {
      // The checkpoints stay on this host, so that an operator can redefine them manually.
      if (texts.length > 0) notCarried(error);
      return;
    }
    if (broken > 0)
      warn(
        `${broken} of ${texts.length} backup checkpoints of ${guest} have no bitmap on ${to}: make the next backup a full one`,
      );
    // Leftovers only hinder `virsh undefine`, and are replaced when the guest returns.
    if (texts.length > 0) await checkpoints.forget().catch(() => {});
  };
}
