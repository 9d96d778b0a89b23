import type { DiskHost } from "@berth/storage";
import type { Obstacle } from "./migration-driver.ts";

/** Something that a host must have to start a guest. Plain data: equal requirements are checked once. */
export type Requirement =
  /** @property unless another path whose presence makes this one unnecessary */
  | {
      readonly kind: "path";
      readonly what: string;
      readonly path: string;
      readonly disk?: string;
      readonly unless?: string;
    }
  | { readonly kind: "volume"; readonly what: string; readonly volume: string; readonly disk?: string }
  /** A program that builds the cloud-init seed. */
  | { readonly kind: "seed-tool" }
  | { readonly kind: "network"; readonly name: string }
  | { readonly kind: "network-device"; readonly name: string }
  | { readonly kind: "secret"; readonly uuid?: string; readonly usage?: string }
  | { readonly kind: "host-device"; readonly bus: "pci" | "mdev" | "usb"; readonly id: string }
  /** A device model that libvirt must know. @property xml the device with nothing but that model */
  | { readonly kind: "device-model"; readonly device: string; readonly model: string; readonly xml: string }
  | {
      readonly kind: "machine";
      readonly machine: Readonly<Record<"emulator" | "arch" | "machine" | "type", string | undefined>>;
      /** Set where libvirt has to choose a UEFI firmware. */
      readonly needsEfi: boolean;
      /** The `<cpu>` element, where libvirt would compare it with the host's. */
      readonly cpu?: string;
    };

export interface Shortfall extends Obstacle {
  /** The host may have it, but the check got no answer. */
  readonly isUnknown?: true;
  /** The volume's pool is missing, so a live migration could not copy it here either. */
  readonly lacksPool?: true;
}

export interface FitContext {
  readonly disks: DiskHost;
  /** Networks that Berth starts before the guest. */
  readonly promisedNetworks: ReadonlySet<string>;
}

/** Tells in advance whether a hypervisor could start a guest. Changes nothing, and never blocks on guest storage. */
export interface HostFit {
  /** A requirement's `disk` is the target of the written disk that it belongs to. Empty for XML that cannot be read. */
  requirementsOf(xml: string): readonly Requirement[];
  /** Those that this host does not meet. @throws AgentError if the hypervisor does not answer */
  shortfalls(requirements: readonly Requirement[], context: FitContext): Promise<ReadonlyMap<Requirement, Shortfall>>;
}
