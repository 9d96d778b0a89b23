import type { GuestImages } from "@berth/drivers/libvirt/guest-images";
import { reasonOf } from "@berth/model/reason-of";
import { AgentError } from "@berth/runtime/agent-error";

type Freezable = Pick<GuestImages, "fileSystems">;

/** A freeze that fails or ends early only warns. One that may remain rejects, so that the task's recovery ends it. */
export async function withFrozenFileSystems<Result>(
  images: Freezable,
  warn: (text: string) => void,
  capture: () => Promise<Result>,
): Promise<Result> {
  await images.fileSystems.freeze().catch((error: unknown) => {
    warn(`the file systems were not frozen, so the disks are captured as after a power cut: ${reasonOf(error)}`);
  });
  try {
    return await capture();
  } finally {
    await thaw(images, warn);
  }
}

/** Ends a freeze that Berth began, and no other. Does nothing for a guest that is off. */
export async function thaw(images: Freezable, warn: (text: string) => void): Promise<void> {
  const { lapse } = await images.fileSystems.thaw().catch((cause: unknown) => {
    throw new AgentError("OPERATION_FAILED", `the file systems may still be frozen: ${reasonOf(cause)}`, { cause });
  });
  if (lapse !== undefined)
    warn(
      `the guest may have ended the freeze early, as Windows does after 10 s, so the captured disks may be only crash-consistent, as after a power cut: ${reasonOf(lapse)}`,
    );
}
