/**
 * Pauses a guest for a job. The claim stores the pause before the guest is suspended, and the protocol resumes the guest
 * (`claims/src/guests/running/job-pauses.ts`).
 */
import type { GuestImages } from "@berth/drivers/libvirt/guest-images";
import type { SnapshotGuest } from "../snapshots/snapshot-guest.ts";
import { refusal } from "./task-context.ts";

/** From its return on, Berth leaves the guest paused if it is. Call {@link endPause} even if this fails. */
export async function beginPause(subject: SnapshotGuest): Promise<void> {
  const { deps, guest, jobId: job } = subject.job;
  await subject.until(`${guest} is not running steadily here`, async () => {
    deps.protocol.handle({ kind: "job-pause-begins", guest, job });
    return deps.ownership.isPausedBy(guest, job);
  });
  if (!(await deps.protocol.stored())) throw refusal("the agent is stopping");
}

/** @param hasPaused whether the job has suspended the guest. If so, this waits until the guest executes again. */
export async function endPause(subject: SnapshotGuest, images: GuestImages, hasPaused: boolean): Promise<void> {
  const { deps, guest, jobId: job } = subject.job;
  deps.protocol.handle({ kind: "job-pause-ends", guest, job, hasPaused });
  if (!hasPaused) return;
  // In the phase `suspended`, policy or the hypervisor has a reason of its own for the pause.
  await subject.until(
    "the guest may not execute here now",
    async () => (await images.pauseReason()) === undefined || deps.ownership.guest(guest)?.phase === "suspended",
  );
}
