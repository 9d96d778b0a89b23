import type { HostId } from "@berth/claims";

/** Fence agent parameters: each is a literal value, or the file that contains a secret value. */
export type FenceParameters = Readonly<Record<string, string | { readonly file: string }>>;

/**
 * What a fence device cuts off. `power` covers all storage, and `san` covers block devices. `nfs-locks` only frees a
 * host's NFSv4 locks and stops no writes.
 */
export const fenceKinds = ["power", "san", "nfs-locks"] as const;

export interface FenceDevice {
  readonly name: string;
  /** Absolute path of the fence agent. */
  readonly agent: string;
  readonly cuts: (typeof fenceKinds)[number];
  /** The hosts that the device can fence, each with the common parameters merged with its own. */
  readonly hosts: Readonly<Record<HostId, FenceParameters>>;
}

export interface FencingConfig {
  readonly action: "off" | "reboot";
  readonly devices: readonly FenceDevice[];
  /**
   * Device names per fencing level. Levels are tried in order; a level succeeds when all its devices for the host
   * succeed.
   */
  readonly levels: readonly (readonly string[])[];
}
