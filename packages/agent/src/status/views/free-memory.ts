import type { Reachability } from "./reachability.ts";

/** A host without a memory limit, as in a simulation, advertises at least this much free memory. */
const unlimitedKib = 2 ** 50;

export type FreeMemory =
  | { readonly kind: "known"; readonly kib: number }
  | { readonly kind: "unlimited" }
  /** The host is unreachable, has not reported, or runs no guests. */
  | { readonly kind: "unknown" };

/** Unknown for an unreachable host, which may have allocated memory since its last advert. */
export function freeMemory({ advert, member, isReachable }: Reachability): FreeMemory {
  if (advert === undefined || !isReachable || member?.hypervisor === false) return { kind: "unknown" };
  return advert.memoryFreeKib >= unlimitedKib ? { kind: "unlimited" } : { kind: "known", kib: advert.memoryFreeKib };
}
