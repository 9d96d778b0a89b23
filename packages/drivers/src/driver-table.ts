/** Drivers are imported on first use, so that short commands and the dead-man start quickly. */

import { join } from "node:path";
import type { Duplex } from "node:stream";
import { type CloudType, type GuestType, guestTypes } from "@berth/model";
import { AgentError } from "@berth/runtime/agent-error";
import { type BerthConfig, uriOf } from "@berth/runtime/config/berth-config";
import type { DiskAuth } from "@berth/storage";
import type { FenceDriver } from "./fence-driver.ts";
import type { ConsoleOpener, ConsoleRequest } from "./guest-console.ts";
import type { HostFit } from "./host-fit.ts";
import type { Hypervisor } from "./hypervisor.ts";
import type { ProcessPaths } from "./libvirt/guest-process.ts";
import type { MigrationDriver } from "./migration-driver.ts";
import { PoolVolumes } from "./pool-volumes.ts";
import { treatsTestGuestsAsReal } from "./test-driver.ts";
import { isControlDomain, isLocalXen } from "./xen/control-domain.ts";

/** Opens a connection to the hypervisor at a URI. @throws AgentError HYPERVISOR_UNREACHABLE */
export type HypervisorOpener = (uri: string, config: BerthConfig) => Promise<Hypervisor>;

export interface FenceDriverInit {
  /** The URI for QEMU's guests, or `embedded:///`. */
  readonly uri: string;
  readonly stateDir: string;
  readonly places: ProcessPaths;
}

/** A driver's capabilities. An absent member means that the feature is not supported. */
export interface HypervisorDriver {
  readonly open: HypervisorOpener;
  /** Returns the version of libvirt behind a URI, for hard classes. @throws AgentError HYPERVISOR_UNREACHABLE */
  readonly probe?: (uri: string) => Promise<string>;
  /**
   * Opens the fence driver, which stops guests when their host's lease expires. Without a fence driver, guests outlive
   * the lease if the agent dies.
   * @param rest the fence driver of the preceding table entries, to which other guests are delegated
   */
  readonly fence?: (init: FenceDriverInit, rest: FenceDriver) => Promise<FenceDriver>;
  /** Whether `fence` covers the guests behind a URI. @default true */
  readonly fences?: (uri: string) => boolean;
  /** Opens the live migration driver for a guest. @throws AgentError HYPERVISOR_UNREACHABLE */
  readonly migrate?: (hypervisor: Hypervisor, guest: string, runDir: string) => Promise<MigrationDriver>;
  readonly console?: ConsoleOpener;
  /** Failover readiness checks. Without them a host counts as ready for every guest. */
  readonly fit?: { readonly applies: (uri: string) => boolean; readonly open: (uri: string) => Promise<HostFit> };
}

const libvirt = {
  open: async (uri: string) => (await import("./libvirt/libvirt-hypervisor.ts")).openLibvirtHypervisor(uri),
  probe: async (uri: string) => (await import("./libvirt/connection-probe.ts")).readLibvirtVersion(uri),
  console: async (uri: string, request: ConsoleRequest) =>
    (await import("./libvirt/libvirt-console.ts")).openLibvirtConsole(uri, request),
} satisfies HypervisorDriver;

const openLibvirtFit = async (uri: string) => (await import("./libvirt/libvirt-host-fit.ts")).libvirtHostFit(uri);

const cloud = (type: CloudType): HypervisorDriver => ({
  open: async (uri, config) => (await import("./ec2/open-cloud.ts")).openCloud(type, uri, config),
});

/** The embedded driver, which serves every guest type whose configured URI is `embedded:`. */
const embedded = {
  open: async (_uri, { stateDir }) => {
    const { EmbeddedHypervisor } = await import("./embedded/embedded-hypervisor.ts");
    const { StateStore } = await import("./embedded/state-store.ts");
    return new EmbeddedHypervisor({ store: new StateStore(join(stateDir, "embedded.json")) });
  },
  fence: async ({ stateDir }) =>
    (await import("./embedded/embedded-fence-driver.ts")).openEmbeddedFenceDriver(stateDir),
  migrate: async (hypervisor, guest, runDir) =>
    new (await import("./embedded/embedded-mover.ts")).EmbeddedMover(hypervisor, guest, runDir),
  console: async (_uri, request, stateDir) =>
    (await import("./embedded/embedded-console.ts")).openEmbeddedConsole(join(stateDir, "embedded.json"), request),
} satisfies HypervisorDriver;

export const drivers = {
  kvm: {
    ...libvirt,
    fence: async ({ uri, places }) =>
      (await import("./libvirt/libvirt-fence-driver.ts")).openLibvirtFenceDriver(uri, places),
    migrate: async ({ uri }, guest) =>
      (await import("./libvirt/migration/libvirt-mover.ts")).openLibvirtMover(uri, guest),
    fit: { applies: (uri) => uri.startsWith("qemu"), open: openLibvirtFit },
  },
  test: { ...libvirt, fit: { applies: treatsTestGuestsAsReal, open: openLibvirtFit } },
  xen: {
    ...libvirt,
    open: async (uri) => {
      if (!isLocalXen(uri)) return libvirt.open(uri);
      const { XenHypervisor } = await import("./xen/xen-hypervisor.ts");
      return new XenHypervisor({ libvirt: await libvirt.open(uri) });
    },
    fence: async (_init, rest) =>
      isControlDomain() ? new (await import("./xen/xen-fence-driver.ts")).XenFenceDriver({ rest }) : rest,
    fences: isLocalXen,
  },
  esx: {
    open: async (uri, { stateDir }) => (await import("./esx/vsphere-hypervisor.ts")).openVsphere(uri, { stateDir }),
  },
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
      return new CombinedFenceDriver({ first: rest, others: [openContainerFenceDriver(places)] });
    },
  },
  ec2: cloud("ec2"),
  eucalyptus: cloud("eucalyptus"),
} satisfies Readonly<Record<GuestType, HypervisorDriver>>;

function isEmbedded(uri: string): boolean {
  return uri.startsWith("embedded:");
}

export function driverOf(type: GuestType, config: BerthConfig): HypervisorDriver {
  return isEmbedded(uriOf(type, config) ?? "") ? embedded : drivers[type];
}

function driverAt(uri: string, config: BerthConfig): HypervisorDriver {
  if (isEmbedded(uri)) return embedded;
  const type = guestTypes.find((candidate) => uriOf(candidate, config) === uri);
  if (type === undefined) throw new AgentError("HYPERVISOR_UNREACHABLE", `no type of guest is configured for ${uri}`);
  return drivers[type];
}

export const openHypervisor: HypervisorOpener = async (uri, config) => driverAt(uri, config).open(uri, config);

/** @throws AgentError HYPERVISOR_UNREACHABLE, OPERATION_INVALID */
export async function openGuestMover(
  hypervisor: Hypervisor,
  guest: string,
  runDir: string,
  config: BerthConfig,
): Promise<MigrationDriver> {
  const { migrate } = driverAt(hypervisor.uri, config);
  if (migrate === undefined)
    throw new AgentError("OPERATION_INVALID", `${hypervisor.uri} does not support live migration`);
  return migrate(hypervisor, guest, runDir);
}

/** @throws AgentError see {@link ConsoleOpener} */
export async function openGuestConsole(uri: string, request: ConsoleRequest, config: BerthConfig): Promise<Duplex> {
  const { console: open } = driverAt(uri, config);
  if (open === undefined)
    throw new AgentError("OPERATION_INVALID", `the hypervisor of ${request.guest} offers no console`);
  return open(uri, request, config.stateDir);
}

export function isFenced(uri: string, config: BerthConfig): boolean {
  return guestTypes.some((type) => {
    const { fence, fences }: HypervisorDriver = drivers[type];
    return fence !== undefined && uriOf(type, config) === uri && (fences?.(uri) ?? true);
  });
}

export async function openFenceDriver(init: FenceDriverInit): Promise<FenceDriver> {
  if (isEmbedded(init.uri)) return embedded.fence(init);
  const { kvm, ...others } = drivers;
  let driver = await kvm.fence(init);
  for (const { fence } of Object.values<HypervisorDriver>(others)) driver = (await fence?.(init, driver)) ?? driver;
  return driver;
}

export function poolVolumes(config: BerthConfig): PoolVolumes {
  const uri = uriOf("kvm", config);
  return new PoolVolumes(async (signal) =>
    uri === undefined || isEmbedded(uri)
      ? new Map()
      : (await import("./libvirt/storage-pools.ts")).readStoragePools(uri, signal),
  );
}

/** Reads a secret from the libvirtd that runs QEMU guests. See `StorageHost.secret`. */
export async function secretValue(config: BerthConfig, auth: DiskAuth): Promise<Uint8Array | undefined> {
  const uri = uriOf("kvm", config);
  if (uri === undefined || isEmbedded(uri)) return undefined;
  return (await import("./libvirt/secret-value.ts")).readSecretValue(uri, auth);
}
