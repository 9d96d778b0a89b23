import { availableParallelism } from "node:os";
import type { HostId } from "@berth/claims";
import type { MigrationDriver } from "@berth/drivers/migration-driver";
import type { MoveTuning } from "@berth/runtime/config/move-settings";
import type { DirectOffer } from "../calls.ts";
import type { MigrationContext } from "../context.ts";

export type Transport =
  /** `why` is set if both hosts have opted in to the direct transport but it cannot be used. */
  | { readonly kind: "relay"; readonly why?: string }
  | { readonly kind: "direct"; readonly here: DirectOffer; readonly there: DirectOffer };

/** Each channel needs a thread on both hosts. */
const channelsMax = 4;

/** Returns undefined unless this host has opted in to the direct transport and its hypervisor supports it. */
export async function directOffer(
  { agent, links }: MigrationContext,
  mover: MigrationDriver,
): Promise<DirectOffer | undefined> {
  if (!agent.moves.direct || mover.directVersion === undefined) return undefined;
  const obstacle = await links.direct.obstacle();
  return { version: await mover.directVersion(), cpus: availableParallelism(), obstacle };
}

export async function chooseTransport(
  { links, rpc, self }: MigrationContext,
  to: HostId,
  { here, there }: Readonly<Record<"here" | "there", DirectOffer | undefined>>,
): Promise<Transport> {
  if (here === undefined || there === undefined) return { kind: "relay" };
  if (here.obstacle !== undefined) return { kind: "relay", why: `${self} ${here.obstacle}` };
  if (there.obstacle !== undefined) return { kind: "relay", why: `${to} ${there.obstacle}` };
  const why = await links.tryDirect(to, rpc);
  return why === undefined ? { kind: "direct", here, there } : { kind: "relay", why };
}

/**
 * Returns the number of parallel channels. More than one means QEMU's multifd, which excludes post-copy before QEMU
 * 10.1, has failed between different QEMU versions, and gains nothing under a bandwidth limit.
 */
export function channelCount(
  { here, there }: Readonly<Record<"here" | "there", DirectOffer>>,
  { postCopy, bandwidth }: Pick<MoveTuning, "bandwidth"> & { readonly postCopy: boolean },
): number {
  if (postCopy || bandwidth > 0 || here.version !== there.version) return 1;
  return Math.min(channelsMax, here.cpus, there.cpus);
}
