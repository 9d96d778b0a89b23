/**
 * The hypervisors that Berth works with, one row for each `environment_type` of a guest. A type without a row does not compile.
 * Everything is loaded only when it is used: a short command, and the dead-man, should not read code that they do not need.
 */
import { join } from "node:path";
import { type CloudType, type GuestType, guestTypes } from "@berth/model";
import { AgentError } from "@berth/runtime/agent-error";
import { type BerthConfig, uriOf } from "@berth/runtime/config/berth-config";
import type { FenceDriver } from "./fence-driver.ts";
import type { Hypervisor } from "./hypervisor.ts";
import type { ProcessPlaces } from "./libvirt/guest-process.ts";
import { isControlDomain, isOwnXen } from "./xen/control-domain.ts";

/** Opens the connection behind a URI. @throws AgentError HYPERVISOR_UNREACHABLE */
export type HypervisorOpener = (uri: string, config: BerthConfig) => Promise<Hypervisor>;

/** What the dead-man opens its hand on a hypervisor with. */
export interface FenceDriverInit {
  /** Connection to QEMU's guests, or `embedded:///`. */
  readonly uri: string;
  /** Folder of the embedded hypervisor's state. */
  readonly stateDir: string;
  readonly places: ProcessPlaces;
}

/** How Berth works with one hypervisor. */
export interface HypervisorDriver {
  /** What observes its guests and carries out steps. */
  readonly open: HypervisorOpener;
  /** The version of libvirt that serves this URI, for hard classes. Absent where it is not on this host. @throws AgentError HYPERVISOR_UNREACHABLE */
  readonly probe?: (uri: string) => Promise<string>;
  /**
   * The dead-man's hand, which stops guests when the lease of their host ends. Without one they outlive the lease if the agent dies.
   * @param rest the hand on the guests of the rows before, to which it passes on what is not its own
   */
  readonly fence?: (init: FenceDriverInit, rest: FenceDriver) => Promise<FenceDriver>;
  /** Whether that hand reaches the guests behind a URI. @default it does */
  readonly reaches?: (uri: string) => boolean;
}

const libvirt = {
  open: async (uri: string) => (await import("./libvirt/libvirt-hypervisor.ts")).openLibvirtHypervisor(uri),
  probe: async (uri: string) => (await import("./libvirt/connection-probe.ts")).readLibvirtVersion(uri),
} satisfies HypervisorDriver;

const cloud = (type: CloudType): HypervisorDriver => ({
  open: async (uri, config) => (await import("./ec2/open-cloud.ts")).openCloud(type, uri, config),
});

/** Serves every type where the configuration says `embedded`. */
export const embeddedDriver = {
  open: async (_uri, { stateDir }) => {
    const { EmbeddedHypervisor } = await import("./embedded/embedded-hypervisor.ts");
    const { StateStore } = await import("./embedded/state-store.ts");
    return new EmbeddedHypervisor({ store: new StateStore(join(stateDir, "embedded.json")) });
  },
  fence: async ({ stateDir }) =>
    (await import("./embedded/embedded-fence-driver.ts")).openEmbeddedFenceDriver(stateDir),
} satisfies Partial<HypervisorDriver>;

/** The table. */
export const adapters = {
  kvm: {
    ...libvirt,
    fence: async ({ uri, places }) =>
      (await import("./libvirt/libvirt-fence-driver.ts")).openLibvirtFenceDriver(uri, places),
  },
  test: libvirt,
  xen: {
    ...libvirt,
    open: async (uri) => {
      if (!isOwnXen(uri)) return libvirt.open(uri);
      const { XenHypervisor } = await import("./xen/xen-hypervisor.ts");
      return new XenHypervisor({ libvirt: await libvirt.open(uri) });
    },
    fence: async (_init, rest) =>
      isControlDomain() ? new (await import("./xen/xen-fence-driver.ts")).XenFenceDriver({ rest }) : rest,
    reaches: isOwnXen,
  },
  esx: { open: async (uri) => (await import("./esx/vsphere-hypervisor.ts")).openVsphere(uri) },
  vbox: libvirt,
  zone: {
    ...libvirt,
    open: async (uri) => {
      const { ContainerHypervisor } = await import("./lxc/container-hypervisor.ts");
      return new ContainerHypervisor({ libvirt: await libvirt.open(uri) });
    },
    fence: async ({ places }, rest) => {
      const { openContainerFenceDriver } = await import("./lxc/container-fence-driver.ts");
      const { CombinedFenceDriver } = await import("./combined-fence-driver.ts");
      return new CombinedFenceDriver({ first: rest, others: [openContainerFenceDriver(places.cgroupRoot)] });
    },
  },
  ec2: cloud("ec2"),
  eucalyptus: cloud("eucalyptus"),
} satisfies Readonly<Record<GuestType, HypervisorDriver>>;

/** Whether a URI is that of the hypervisor in this process. */
export function isEmbedded(uri: string): boolean {
  return uri.startsWith("embedded:");
}

/** Whether the dead-man can stop the guests behind a URI. */
export function isFenced(uri: string, config: BerthConfig): boolean {
  return guestTypes.some((type) => {
    const { fence, reaches }: HypervisorDriver = adapters[type];
    return fence !== undefined && uriOf(type, config) === uri && (reaches?.(uri) ?? true);
  });
}

/** Opens a URI with the adapter of the type that it is configured for. @throws AgentError HYPERVISOR_UNREACHABLE */
export const openHypervisor: HypervisorOpener = async (uri, config) => {
  if (isEmbedded(uri)) return embeddedDriver.open(uri, config);
  const type = guestTypes.find((candidate) => uriOf(candidate, config) === uri);
  if (type === undefined) throw new AgentError("HYPERVISOR_UNREACHABLE", `no type of guest is configured for ${uri}`);
  const adapter: HypervisorDriver = adapters[type];
  return adapter.open(uri, config);
};
