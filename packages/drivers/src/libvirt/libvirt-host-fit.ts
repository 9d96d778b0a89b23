import { existsSync, readdirSync } from "node:fs";
import { attributeOf, childNamed, childrenNamed, descend, parseXml, textOf, type XmlElement } from "@berth/domain-xml";
import { readUtf8 } from "@berth/runtime/state/read-file";
import { knownFilesOfBackups, statPaths } from "@berth/storage";
import { type Connection, connect } from "node-libvirt";
import type { FitContext, HostFit, Requirement, Shortfall } from "../host-fit.ts";
import { cpuObstacle } from "./cpu-comparison.ts";
import { addressShortfall, hugePageShortfall, pinningShortfall, portShortfall } from "./kernel-resources.ts";
import { isDaemonError, isLibvirtCode, libvirtFailure } from "./libvirt-failure.ts";
import { childAttribute, rootOf } from "./migration/running-disks.ts";
import { processRequirements } from "./process-requirements.ts";
import { diskRequirements, hostRequirements } from "./requirements.ts";
import { lacksValue, lacksValueFile } from "./secret-value.ts";
import { seedToolShortfall } from "./seed-image.ts";
import { type PathFacts, searchedDirectories, whyUnusable } from "./unusable-paths.ts";

type Of<Kind extends Requirement["kind"]> = Extract<Requirement, { readonly kind: Kind }>;

/** VIR_FROM_XML and VIR_FROM_DOMAIN. Features that a machine type lacks are reported in the QEMU driver's domain. */
const parserDomains = [5, 20];

export function libvirtHostFit(uri: string): HostFit {
  return {
    requirementsOf(xml, hasRunHere) {
      const parse = parseXml(xml);
      if (!parse.ok) return [];
      const always = [...diskRequirements(parse.root), ...hostRequirements(parse.root)];
      return hasRunHere ? always.map(withoutUse) : [...always, ...processRequirements(parse.root)];
    },
    async shortfalls(requirements, context) {
      try {
        // libvirt rejects emulator queries on a read-only connection.
        await using connection = await connect(uri);
        return await findShortfalls(connection, requirements, context);
      } catch (error) {
        throw libvirtFailure(error);
      }
    },
  };
}

/** A hook may change permissions or mounts during the start. */
function withoutUse(requirement: Requirement): Requirement {
  if (!("use" in requirement)) return requirement;
  const { use: _use, ...rest } = requirement;
  return rest;
}

export async function findShortfalls(
  connection: Connection,
  requirements: readonly Requirement[],
  context: FitContext,
): Promise<ReadonlyMap<Requirement, Shortfall>> {
  const pathOf = (requirement: Of<"path" | "volume">) => {
    if (requirement.kind === "path") return requirement.path;
    const source = context.disks.resolveVolume?.(requirement.volume);
    return source?.type === "network" ? null : source?.place;
  };
  const files = requirements.filter((each) => each.kind === "path" || each.kind === "volume");
  const paths = files.flatMap((each) => [pathOf(each) ?? [], (each.kind === "path" && each.unless) || []].flat());
  const directories = files.flatMap((each) => searchedDirectories(pathOf(each) ?? "/", each.use, context.disks));
  const probe = new HostProbe(connection, context.promisedNetworks);
  const others = new Set(requirements.filter((each) => each.kind !== "path" && each.kind !== "volume"));
  const [statuses, ofBackups, qemuUid, results] = await Promise.all([
    statPaths([...paths, ...directories], context.disks),
    knownFilesOfBackups(paths, context.disks),
    directories.length === 0 ? undefined : qemuUidOf(connection),
    Promise.all([...others].map(async (each) => [each, await probe.check(each)] as const)),
  ]);
  const found = new Map<Requirement, Shortfall>();
  for (const file of files) {
    const shortfall = fileShortfall(file, pathOf(file), { statuses, qemuUid, disks: context.disks });
    if (ofBackups.includes(pathOf(file) ?? ""))
      found.set(file, {
        why: `${file.what} ${pathOf(file)} belongs to a backup`,
        remedy: "give the guest a copy of it",
      });
    else if (shortfall !== undefined) found.set(file, shortfall);
  }
  for (const [requirement, shortfall] of results) if (shortfall !== undefined) found.set(requirement, shortfall);
  return found;
}

async function qemuUidOf({ host }: Connection): Promise<number | undefined> {
  const uid = /<baselabel type='\w+'>\+(\d+):/.exec(await host.capabilities())?.[1];
  return uid === undefined ? undefined : Number(uid);
}

/** @param path null for a volume that QEMU reaches over the network, undefined for one in no active pool */
function fileShortfall(
  file: Of<"path" | "volume">,
  path: string | null | undefined,
  facts: PathFacts,
): Shortfall | undefined {
  const { statuses } = facts;
  if (file.kind === "volume" && path === undefined) {
    const why = `pool ${file.volume.split("/")[0]} is missing or inactive, or lacks ${file.volume}`;
    return { why, remedy: "define, start and refresh the pool on both hosts", lacksPool: true };
  }
  if (file.kind === "path" && file.unless !== undefined && statuses.get(file.unless)?.is !== "missing")
    return undefined;
  const status = statuses.get(path ?? "");
  if (status?.is === "unknown")
    return {
      why: `${file.what} ${path} cannot be checked: ${status.why}`,
      remedy: "repair that storage",
      isUnknown: true,
    };
  if (status?.is === "present" && status.isInactive && !(file.what === "disk" && "disk" in file))
    return {
      why: `${file.what} ${path} is inactive`,
      remedy: "keep volumes that guests only read active on all hosts",
    };
  if (status?.is !== "missing") return file.use && whyUnusable(file.what, path ?? "", file.use, facts);
  const detail = status.why === undefined ? "" : ` (${status.why})`;
  return { why: `${file.what} ${path} is missing${detail}`, remedy: "provide it at the same path on both hosts" };
}

class HostProbe {
  readonly #libvirt: Connection;
  readonly #promisedNetworks: ReadonlySet<string>;
  readonly #results = new Map<string, Promise<unknown>>();

  constructor(connection: Connection, promisedNetworks: ReadonlySet<string>) {
    this.#libvirt = connection;
    this.#promisedNetworks = promisedNetworks;
  }

  check(requirement: Exclude<Requirement, Of<"path" | "volume">>): Promise<Shortfall | undefined> {
    return this.#once(JSON.stringify(requirement), async () => {
      switch (requirement.kind) {
        case "seed-tool":
          return seedToolShortfall();
        case "address":
          return addressShortfall(requirement);
        case "port":
          return portShortfall(requirement);
        case "huge-pages":
          return hugePageShortfall(requirement);
        case "pinning":
          return pinningShortfall(requirement);
        case "network-filter":
          return this.#networkFilter(requirement.name);
        case "network":
          return this.#network(requirement.name);
        case "network-device":
          return networkDevice(requirement.name, requirement.isBridge);
        case "secret":
          return this.#secret(requirement);
        case "host-device":
          return hostDevice(requirement);
        case "device-model":
          return this.#deviceModel(requirement);
        case "machine":
          return this.#machine(requirement);
      }
    }).catch((error: unknown): Shortfall | undefined => {
      if (!isDaemonError(error)) throw error;
      // A hypervisor that lacks the query will never answer it, and must not lose its failover for that reason.
      if (isLibvirtCode(error, "VIR_ERR_NO_SUPPORT", "VIR_ERR_OPERATION_UNSUPPORTED")) return undefined;
      const why = `libvirt cannot check its ${requirement.kind.replace("-", " ")}: ${error.message}`;
      return { why, remedy: "check libvirt's daemons on that host", isUnknown: true };
    });
  }

  #once<Result>(key: string, query: () => Promise<Result>): Promise<Result> {
    if (!this.#results.has(key)) this.#results.set(key, query());
    return this.#results.get(key) as Promise<Result>;
  }

  async #network(name: string): Promise<Shortfall | undefined> {
    const { networks } = this.#libvirt;
    const network = (await this.#once("networks", () => networks.list({ active: true }))).find((n) => n.name === name);
    if (network === undefined) {
      if (this.#promisedNetworks.has(name)) return undefined;
      return { why: `network ${name} is not active`, remedy: "promise the network on both hosts" };
    }
    // A network in bridge mode is active even if its host bridge does not exist.
    const root = rootOf(await networks.xml(network));
    const bridge =
      childAttribute(root, "forward", "mode") === "bridge" ? childAttribute(root, "bridge", "name") : undefined;
    return bridge === undefined ? undefined : networkDevice(bridge);
  }

  /** A filter may refer to others, and libvirt needs all of them. */
  async #networkFilter(first: string): Promise<Shortfall | undefined> {
    const { networkFilters } = this.#libvirt;
    const defined = await this.#once("filters", () => networkFilters.list());
    const names = new Set([first]);
    for (const name of names) {
      const filter = defined.find((each) => each.name === name);
      if (filter === undefined)
        return {
          why: `libvirt has no network filter ${name}`,
          remedy: "define it on both hosts (`virsh nwfilter-define`)",
        };
      for (const other of childrenNamed(rootOf(await networkFilters.xml(filter)), "filterref"))
        names.add(attributeOf(other, "filter") ?? name);
    }
    return undefined;
  }

  async #secret({ uuid, usage }: Of<"secret">): Promise<Shortfall | undefined> {
    const secrets = await this.#once("secrets", () => this.#libvirt.secrets.list());
    const secret = secrets.find((each) => each.uuid === uuid || each.usageId === usage);
    if (secret === undefined)
      return {
        why: `libvirt has no secret ${uuid ?? usage}`,
        remedy: "define it on both hosts (`virsh secret-define`)",
      };
    const hidden = await this.#once("private secrets", () => this.#libvirt.secrets.list({ private: true }));
    const isPrivate = hidden.some((each) => each.uuid === secret.uuid);
    if (!(isPrivate ? lacksValueFile(secret) : await lacksValue(this.#libvirt, secret))) return undefined;
    return { why: `secret ${uuid ?? usage} has no value`, remedy: "set it on both hosts (`virsh secret-set-value`)" };
  }

  /**
   * libvirt has no list of supported device models, but its parser's error names an unknown model. Converting XML to a
   * QEMU command line runs the parser without defining anything.
   */
  async #deviceModel({ device, model, xml }: Of<"device-model">): Promise<Shortfall | undefined> {
    const base = "<name>berth-probe</name><memory>1024</memory><os><type>hvm</type></os>";
    try {
      await this.#libvirt.host.nativeConfig(
        "qemu-argv",
        `<domain type='qemu'>${base}<devices>${xml}</devices></domain>`,
      );
      return undefined;
    } catch (error) {
      if (!isDaemonError(error)) throw error;
      if (!parserDomains.includes(error.libvirt?.domain ?? 0) || !error.message.includes(`'${model}'`))
        return undefined;
      return {
        why: `libvirt is too old for the ${device} device ${model}`,
        remedy: "upgrade libvirt there, or remove the device",
      };
    }
  }

  async #machine(requirement: Of<"machine">): Promise<Shortfall | undefined> {
    const { machine, needsEfi, cpu, offers = [] } = requirement;
    const { host } = this.#libvirt;
    let offered: XmlElement;
    try {
      offered = await this.#once(JSON.stringify(machine), async () => rootOf(await host.domainCapabilities(machine)));
    } catch (error) {
      if (!isLibvirtCode(error, "VIR_ERR_INVALID_ARG", "VIR_ERR_CONFIG_UNSUPPORTED")) throw error;
      return { why: (error as Error).message, remedy: "install the same QEMU on both hosts, or a newer one there" };
    }
    const lacking = offers.find(([device, list, value]) => omits(descend(offered, "devices", device), list, value));
    if (lacking !== undefined)
      return {
        why: `QEMU has no ${lacking[0]} device of type ${lacking[2]}`,
        remedy: "install the same packages on both hosts",
      };
    if (needsEfi && omits(childNamed(offered, "os"), "firmware", "efi"))
      return { why: "no UEFI firmware is installed", remedy: "install it (OVMF) on both hosts" };
    if (cpu === undefined || isUsableModel(offered, rootOf(cpu))) return undefined;
    const why = await cpuObstacle(host, requirement);
    const remedy = "give the guest a CPU model that both hosts have (`virsh hypervisor-cpu-baseline`)";
    return why === undefined ? undefined : { why, remedy };
  }
}

/** Whether a section of the domain capabilities has this list, and the value is not in it. */
function omits(section: XmlElement | undefined, name: string, value: string): boolean {
  const list = section && childrenNamed(section, "enum").find((each) => attributeOf(each, "name") === name);
  return list !== undefined && !childrenNamed(list, "value").map(textOf).includes(value);
}

/** Whether the CPU is a plain model that QEMU reports as usable. libvirt starts such a guest without comparing CPUs. */
function isUsableModel(offered: XmlElement, cpu: XmlElement): boolean {
  if (childNamed(cpu, "feature") !== undefined) return false;
  const name = textOf(descend(cpu, "model") ?? cpu);
  return childrenNamed(childNamed(offered, "cpu") ?? offered, "mode")
    .flatMap((mode) => childrenNamed(mode, "model"))
    .some((model) => textOf(model) === name && attributeOf(model, "usable") === "yes");
}

function networkDevice(name: string, isBridge = false): Shortfall | undefined {
  const [directory, remedy] = [`/sys/class/net/${encodeURIComponent(name)}`, "give it the same name on both hosts"];
  if (!existsSync(directory)) return { why: `there is no network device ${name}`, remedy };
  return isBridge && !existsSync(`${directory}/bridge`) ? { why: `${name} is not a Linux bridge`, remedy } : undefined;
}

function hostDevice({ bus, id }: Of<"host-device">): Shortfall | undefined {
  const directory = `/sys/bus/${bus}/devices`;
  const names = existsSync(directory) ? readdirSync(directory) : [];
  if ((bus === "usb" ? names.map((name) => usbId(`${directory}/${name}`)) : names).includes(id)) return undefined;
  return { why: `there is no ${bus} device ${id}`, remedy: "detach it, or restrict the guest to hosts that have it" };
}

function usbId(device: string): string | undefined {
  try {
    return ["idVendor", "idProduct"].map((name) => readUtf8(`${device}/${name}`, "state").trim()).join(":");
  } catch {
    // The entry is an interface of a device, or the device was just unplugged.
    return undefined;
  }
}
