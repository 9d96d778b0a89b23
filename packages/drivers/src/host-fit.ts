import type { DiskHost } from "@berth/storage";
import type { Obstacle } from "./migration-driver.ts";

/** How a guest uses a path. */
export interface PathUse {
  readonly as?: "file" | "device" | "directory" | "program";
  readonly isWritten?: boolean;
  /** QEMU opens the path itself, as the user that libvirt is configured with. */
  readonly isOpenedByQemu?: boolean;
}

/** What a host must have to start a guest. Requirements are plain data, so equal ones are checked only once. */
export type Requirement =
  /** @property unless another path whose presence makes `path` unnecessary */
  | {
      readonly kind: "path";
      readonly what: string;
      readonly path: string;
      readonly disk?: string;
      readonly unless?: string;
      readonly use?: PathUse;
    }
  | {
      readonly kind: "volume";
      readonly what: string;
      readonly volume: string;
      readonly disk?: string;
      readonly use?: PathUse;
    }
  | { readonly kind: "seed-tool" }
  | { readonly kind: "address"; readonly address: string }
  | { readonly kind: "port"; readonly address: string | undefined; readonly port: number }
  | { readonly kind: "network-filter"; readonly name: string }
  /** @property pageKib undefined for the host's default size */
  | { readonly kind: "huge-pages"; readonly pageKib: number | undefined; readonly memoryKib: number }
  /** @property list such as `0-3,^1` */
  | { readonly kind: "pinning"; readonly to: "cpu" | "node"; readonly list: string }
  | { readonly kind: "network"; readonly name: string }
  | { readonly kind: "network-device"; readonly name: string; readonly isBridge?: true }
  | { readonly kind: "secret"; readonly uuid?: string; readonly usage?: string }
  | { readonly kind: "host-device"; readonly bus: "pci" | "mdev" | "usb"; readonly id: string }
  /** `xml` is a minimal device element that specifies only the model. */
  | { readonly kind: "device-model"; readonly device: string; readonly model: string; readonly xml: string }
  | {
      readonly kind: "machine";
      readonly machine: Readonly<Record<"emulator" | "arch" | "machine" | "type", string | undefined>>;
      /** Set where libvirt has to choose a UEFI firmware. */
      readonly needsEfi: boolean;
      /** Values that the domain capabilities must list, each as the device, the name of its list, and the value. */
      readonly offers?: readonly (readonly [string, string, string])[];
      /** The `<cpu>` element, if libvirt would compare it with the host's CPU. */
      readonly cpu?: string;
      /** Set if `cpu` is that of a running guest, which needs each feature from the hypervisor. */
      readonly isRunning?: true;
    };

export interface Shortfall extends Obstacle {
  /** The check got no response, so the host may still meet the requirement. */
  readonly isUnknown?: true;
  /** The volume's pool is missing, so a live migration could not copy it here either. */
  readonly lacksPool?: true;
}

export interface FitContext {
  readonly disks: DiskHost;
  /** Networks that Berth starts before the guest. */
  readonly promisedNetworks: ReadonlySet<string>;
}

/** Checks in advance whether a hypervisor could start a guest. Changes nothing, and never blocks on guest storage. */
export interface HostFit {
  /**
   * Returns none for invalid XML. A requirement's `disk` is the target of the writable disk that it belongs to.
   * @param hasRunHere omits what a libvirt hook of this host may provide during the start, such as huge pages
   */
  requirementsOf(xml: string, hasRunHere?: boolean): readonly Requirement[];
  /** Returns the requirements that this host does not meet. @throws AgentError if the hypervisor does not respond */
  shortfalls(requirements: readonly Requirement[], context: FitContext): Promise<ReadonlyMap<Requirement, Shortfall>>;
}
