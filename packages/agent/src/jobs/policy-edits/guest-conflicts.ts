import { realpath } from "node:fs/promises";
import { basename } from "node:path";
import type { PolicyLoad } from "@berth/host-policy/policy-load-types";
import { type GuestPromise, guestWord } from "@berth/model";
import { annotationsOf } from "@berth/policy";
import { AgentError } from "@berth/runtime/agent-error";
import type { BerthConfig } from "@berth/runtime/config/berth-config";
import { writtenPaths } from "../../converge/new-guest-policy.ts";
import type { NewGuest } from "../../converge/new-guest-schema.ts";

export async function refuseConflicts(guest: NewGuest, load: PolicyLoad, config: BerthConfig): Promise<void> {
  const guests = [...load.promises, ...load.guarded].filter((each) => each.kind === "guest");
  refusePromised(guest.name, guests);
  if (guest.image !== undefined) await refuseWrittenImage(guest.image, guests, config);
}

/**
 * Refuses an image that another guest writes to. Those writes would corrupt the new disk, and the new guest's lock on
 * the image would keep the other guest from starting.
 */
async function refuseWrittenImage(
  image: string,
  guests: readonly GuestPromise[],
  { volumeDir }: BerthConfig,
): Promise<void> {
  const paths = [image, await realpath(image).catch(() => image)];
  const writer = guests.find(
    (other) =>
      other.state !== "down" &&
      other.state !== "delete" &&
      writtenPaths(other, volumeDir).some((path) => paths.includes(path)),
  );
  if (writer !== undefined)
    throw new AgentError("REFUSED", `${image} is the disk of ${writer.name}, but an image must never change`, {
      remedy: `Use \`berth clone\`. Or stop ${writer.name}, copy its disk with \`qemu-img convert -O qcow2\`, and use the copy.`,
    });
}

export function refusePromised(name: string, guests: readonly GuestPromise[]): void {
  const other = guests.find((each) => each.name === name);
  if (other === undefined) return;
  const { file, line } = other.position;
  throw new AgentError("REFUSED", `${name} is already promised, at ${basename(file)}:${line}`, {
    remedy: "Choose another name, or edit that promise.",
  });
}

export function refuseProtected({ name, meta }: Pick<GuestPromise, "name" | "meta">): void {
  if (annotationsOf(meta).isProtected)
    throw new AgentError("REFUSED", `${name} is protected from deletion, restore and revert`, {
      remedy: `\`berth set ${guestWord(name)} --no-protect\` ends that.`,
    });
}
