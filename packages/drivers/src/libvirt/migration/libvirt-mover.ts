/** Each agent calls the migration phases on its own libvirtd, so no host needs access to another's libvirtd. */

import { isIPv6 } from "node:net";
import { domainSize, hasUplink, writeXml, type XmlElement } from "@berth/domain-xml";
import type { Connection, Domain, MigrationFlags, MigrationParameters } from "node-libvirt";
import type {
  DirectEndpoint,
  GuestCheckpoints,
  IncomingMigration,
  MigrationDriver,
  MigrationOffer,
  MigrationOptions,
  MigrationProgress,
  MigrationSockets,
  Obstacle,
  OutgoingMigration,
  RunningDisk,
  RunningGuest,
} from "../../migration-driver.ts";
import { connect } from "../connect.ts";
import { withComparableCpu } from "../cpu-comparison.ts";
import { isLibvirtCode, unreachable } from "../libvirt-failure.ts";
import { defineDomain } from "../older-libvirt.ts";
import { refreshPoolsOf } from "../pool-refresh.ts";
import { writeSeed } from "../seed-image.ts";
import { concealSecrets, revealSecrets } from "../seed-secrets.ts";
import { hostObstacle, obstacleOf, withExplicitCpu } from "./host-fit.ts";
import { libvirtCheckpoints } from "./libvirt-checkpoints.ts";
import { createEmptyDisk, migrationSockets } from "./migration-files.ts";
import { childAttribute, devicesOf, rootOf, runningDisks, withoutBacking } from "./running-disks.ts";

const noDeadline = { deadlineMs: Number.POSITIVE_INFINITY };
/** VIR_DOMAIN_JOB_OPERATION_MIGRATION_OUT */
const migrationOut = 5;

/** libvirt cleans up a migration when this dedicated connection ends. @throws AgentError HYPERVISOR_UNREACHABLE */
export async function openLibvirtMover(uri: string, guest: string): Promise<MigrationDriver> {
  const connection = await connect(uri).catch((error: unknown) => {
    throw unreachable(uri, error);
  });
  return new LibvirtMover(connection, guest);
}

class LibvirtMover implements MigrationDriver {
  readonly checkpoints: GuestCheckpoints;
  readonly #libvirt: Connection;
  readonly #guest: string;
  #handle: Domain | undefined;
  #sockets: Promise<MigrationSockets> | undefined;

  constructor(connection: Connection, guest: string) {
    this.#libvirt = connection;
    this.#guest = guest;
    this.checkpoints = libvirtCheckpoints(connection, () => this.#domain());
  }

  async describe(): Promise<RunningGuest> {
    const { domains } = this.#libvirt;
    const domain = await this.#domain();
    const root = rootOf(await domains.xml(domain));
    const isDefined = await domains.isPersistent(domain);
    return {
      xml: writeXml(await withComparableCpu(this.#libvirt.host, await withExplicitCpu(this.#libvirt, root))),
      definition: isDefined ? await domains.xml(domain, { inactive: true, secure: true }) : undefined,
      memoryBytes: 1024 * (domainSize(root).memoryKib ?? 0),
      disks: await runningDisks(this.#libvirt, domain, root),
      hasSnapshots: (await this.#libvirt.snapshots.list(domain)).length > 0,
      privateNetworks: await privateNetworks(this.#libvirt, root),
    };
  }

  /** Without `changeProtection`, the begin phase only validates. Disks are checked later, with the destination. */
  async sourceObstacle(): Promise<Obstacle | undefined> {
    const { migration, snapshots, domains } = this.#libvirt;
    const [domain, remedy] = [await this.#domain(), "detach it from the guest first"];
    if ((await snapshots.list(domain)).length === 0)
      return obstacleOf(migration.begin(domain, [], { live: true, unsafe: true }), remedy);
    const root = rootOf(await domains.xml(domain));
    const device = [
      ...devicesOf(root, "hostdev").filter(({ attributes }) => attributes.get("type") !== "usb"),
      ...devicesOf(root, "filesystem"),
    ][0];
    return device && { why: `libvirt cannot migrate its <${device.name}> device`, remedy };
  }

  destinationObstacle(xml: string): Promise<Obstacle | undefined> {
    return hostObstacle(this.#libvirt, rootOf(xml));
  }

  directVersion(): Promise<number> {
    return this.#libvirt.host.hypervisorVersion();
  }

  sockets(): Promise<MigrationSockets> {
    this.#sockets ??= migrationSockets(this.#libvirt, this.#guest);
    return this.#sockets;
  }

  createDisk(disk: RunningDisk): Promise<void> {
    return createEmptyDisk(this.#libvirt, disk);
  }

  async begin(options: MigrationOptions): Promise<OutgoingMigration> {
    const { migration, domains } = this.#libvirt;
    const domain = await this.#domain();
    const sockets = await this.sockets();
    const parameters = parametersOf(options, sockets);
    const flags = { ...flagsOf(options), changeProtection: true };
    await migration.setMaxDowntimeMs(domain, copyPauseMs(options.maxPauseMs));
    return {
      ...(await migration.begin(domain, parameters, flags)),
      send: async (destinationCookie, direct) => {
        const route = parametersOf(options, sockets, direct);
        const cookie = await migration.perform(domain, null, route, destinationCookie, flags, noDeadline);
        return { cookie, postCopy: options.postCopy && (await domains.state(domain)).reason === "postcopy" };
      },
      startPostCopy: () => migration.startPostCopy(domain),
      isPostCopyBroken: async () => (await domains.state(domain)).reason === "postcopy-failed",
      confirm: (cookie) => migration.confirm(domain, parameters, cookie, flags, false),
      cancel: () => migration.confirm(domain, parameters, "", flags, true),
    };
  }

  async prepare(options: MigrationOptions, offer: MigrationOffer, direct?: DirectEndpoint): Promise<IncomingMigration> {
    const { migration, domains } = this.#libvirt;
    // A source that has gone back to release 0.5.0 offers references, whose text only the definition has. @until 0.7.0
    await concealSecrets(offer.definition ?? "");
    await writeSeed(this.#libvirt.uri, rootOf(revealSecrets(offer.xml)));
    // libvirt could define the guest in the finish phase, but that would add to the downtime.
    if (offer.definition !== undefined) {
      const domain = await defineDomain(this.#libvirt, withoutBacking(offer.definition, options.copied));
      if (await domains.hasManagedSave(domain)) await domains.removeManagedSave(domain);
      await offer.onDefined?.();
    }
    await refreshPoolsOf(this.#libvirt, rootOf(offer.xml));
    const flags = flagsOf(options);
    const parameters = parametersOf(options, await this.sockets(), direct);
    // Without `listen_address`, QEMU listens everywhere. Only this phase accepts it along with a unix disk socket.
    const listen = direct === undefined ? [] : [["listen_address", direct.address] as const];
    const xml = ["destination_xml", withoutBacking(offer.xml, options.copied)] as const;
    const { cookie } = await migration.prepare([...parameters, ...listen, xml], offer.cookie, flags, noDeadline);
    const named: MigrationParameters = [...parameters, ["destination_name", this.#guest]];
    const finish = async (last: string, run: boolean) =>
      (await migration.finish(named, last, { ...flags, paused: !run }, false, noDeadline)).cookie;
    return { cookie, finish, run: (await domains.lookupByName(this.#guest)).id };
  }

  async progress(): Promise<MigrationProgress | undefined> {
    const job = await unlessOff(async () => this.#libvirt.domains.jobStats(await this.#domain()));
    if (job?.params.get("operation") !== migrationOut) return undefined;
    const of = (name: string) => Number(job.params.get(name) ?? 0);
    const amount = (kind: string) => ({
      total: of(`${kind}_total`),
      left: of(`${kind}_remaining`),
      sent: of(`${kind}_processed`),
    });
    return { memory: amount("memory"), disks: amount("disk"), throttlePercent: of("auto_converge_throttle") };
  }

  async hasLeft(): Promise<boolean> {
    const found = await unlessOff(async () => this.#libvirt.domains.state(await this.#domain()));
    return found === undefined || (found.state === "shutoff" && found.reason === "migrated");
  }

  abort(): Promise<void> {
    return unlessOff(async () => this.#libvirt.domains.abortJob(await this.#domain()));
  }

  destroy(): Promise<void> {
    return unlessOff(async () => this.#libvirt.domains.destroy(await this.#domain()));
  }

  close(): Promise<void> {
    return this.#libvirt.close();
  }

  async #domain(): Promise<Domain> {
    this.#handle ??= await this.#libvirt.domains.lookupByName(this.#guest);
    return this.#handle;
  }
}

async function privateNetworks({ networks }: Connection, domain: XmlElement): Promise<string[]> {
  const used = devicesOf(domain, "interface").flatMap((nic) => childAttribute(nic, "source", "network") ?? []);
  const found: string[] = [];
  for (const network of used.length === 0 ? [] : await networks.list({ active: true })) {
    const own = used.filter((name) => name === network.name).length;
    const root = own === 0 ? undefined : rootOf(await networks.xml(network));
    if (root !== undefined && !hasUplink(root) && Number(root.attributes.get("connections")) > own)
      found.push(network.name);
  }
  return found;
}

async function unlessOff<Result>(call: () => Promise<Result>): Promise<Result | undefined> {
  try {
    return await call();
  } catch (error) {
    if (isLibvirtCode(error, "VIR_ERR_NO_DOMAIN", "VIR_ERR_OPERATION_INVALID")) return undefined;
    throw error;
  }
}

function flagsOf({ copied, vouched, autoConverge, postCopy, direct }: MigrationOptions): MigrationFlags {
  const copyDisks = copied.length > 0;
  // Without synchronous writes, the migration of a guest that writes faster than the link would never finish.
  const disks = { copyDisks, synchronousWrites: copyDisks && autoConverge, unsafe: vouched };
  return { live: true, abortOnError: true, autoConverge, postCopy, parallel: (direct?.channels ?? 1) > 1, ...disks };
}

function tcpUri({ address, port }: DirectEndpoint): string {
  return `tcp://${isIPv6(address) ? `[${address}]` : address}:${port}`;
}

function parametersOf(
  { copied, bandwidth, direct }: MigrationOptions,
  sockets: MigrationSockets,
  endpoint?: DirectEndpoint,
): MigrationParameters {
  const channels = direct?.channels ?? 1;
  return [
    ["migrate_uri", endpoint === undefined ? `unix://${sockets.memory}` : tcpUri(endpoint)],
    ...(channels > 1 ? [["parallel.connections", channels] as const] : []),
    ...(bandwidth > 0 ? [["bandwidth", bandwidth] as const] : []),
    ...(copied.length > 0 ? [["disks_uri", `unix://${sockets.disks}`] as const] : []),
    ...copied.map((target) => ["migrate_disks", target] as const),
  ];
}

/** Leaves 100 ms of the downtime to the handover of the claim, but not so much that the copy could never end. */
function copyPauseMs(maxPauseMs: number): number {
  return Math.max(maxPauseMs - 100, Math.ceil((2 * maxPauseMs) / 3));
}
