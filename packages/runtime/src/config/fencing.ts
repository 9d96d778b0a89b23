import type { HostId } from "@berth/claims";

/** A literal value, or the file that holds a secret one. */
export type FenceParameters = Readonly<Record<string, string | { readonly file: string }>>;

/** `power` covers all storage, and `san` block devices. `nfs-locks` frees a host's NFSv4 locks and stops no write. */
export const fenceKinds = ["power", "san", "nfs-locks"] as const;

export interface FenceDevice {
  readonly name: string;
  /** An absolute path. */
  readonly agent: string;
  readonly cuts: (typeof fenceKinds)[number];
  /** The hosts that it fences, each with the common parameters and its own. */
  readonly hosts: Readonly<Record<HostId, FenceParameters>>;
}

export interface FencingConfig {
  readonly action: "off" | "reboot";
  readonly devices: readonly FenceDevice[];
  /** Names of devices. Levels are tried in order, and one succeeds when all its devices for the host do. */
  readonly levels: readonly (readonly string[])[];
}
