import type { GuestImages } from "@berth/drivers/libvirt/guest-images";
import { reasonOf } from "@berth/model/reason-of";
import { AgentError } from "@berth/runtime/agent-error";

type Freezable = Pick<GuestImages, "fileSystems">;

/** A failed freeze only warns. A failed thaw rejects, so that the task's recovery tries it again. */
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
    await thaw(images);
  }
}

/** Ends a freeze that Berth began, and no other. Does nothing for a guest that is off. */
export async function thaw(images: Freezable): Promise<void> {
  await images.fileSystems.thaw().catch((cause: unknown) => {
    throw new AgentError("OPERATION_FAILED", `the file systems may still be frozen: ${reasonOf(cause)}`, { cause });
  });
}
