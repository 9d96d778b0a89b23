import type { HostId } from "@berth/claims";

export type FenceParameters = Readonly<Record<string, string | { readonly file: string }>>;

/** `power` cuts off all storage, and `san` block devices. `nfs-locks` only frees NFSv4 locks and stops no writes. */
export const fenceKinds = ["power", "san", "nfs-locks"] as const;

export interface FenceDevice {
  readonly name: string;
  readonly agent: string;
  readonly cuts: (typeof fenceKinds)[number];
  /** The hosts that the device can fence, each with the common parameters merged with its own. */
  readonly hosts: Readonly<Record<HostId, FenceParameters>>;
}

export interface FencingConfig {
  readonly action: "off" | "reboot";
  readonly devices: readonly FenceDevice[];
  /** Device names. Levels are tried in order; a level succeeds when all its devices for the host succeed. */
  readonly levels: readonly (readonly string[])[];
}

/** Returns the hosts that a device of some level can switch off. */
export function poweredHosts({ devices = [], levels = [] }: Partial<FencingConfig> = {}): readonly string[] {
  const used = devices.filter(({ name, cuts }) => cuts === "power" && levels.some((level) => level.includes(name)));
  return [...new Set(used.flatMap(({ hosts }) => Object.keys(hosts)))];
}
