/**
 * Builds a definition for a guest whose policy states only vCPUs, memory and a disk; the rest are modern defaults. The
 * UUID and MAC address are derived from the guest's name, so every host builds the same guest.
 */

import type { CloudLogin, EnvironmentInterface, GuestType } from "@berth/model";
import { seedDisk, setupElement, staticAddressesElement, userDataElement } from "./cloud-seed.ts";
import { type NewCache, newDriver } from "./disk-driver.ts";
import { readDisk } from "./guest-disks.ts";
import type { GuestKind, HostCapabilities } from "./host-capabilities.ts";
import { derivedIdentity, guestMac } from "./uuid.ts";
import { buildMachine } from "./vmware/machine-building.ts";
import { volumeNameIn } from "./volume-names.ts";
import { newElement, type XmlElement } from "./xml-tree.ts";

export interface BuildRequest {
  readonly name: string;
  readonly type: GuestType;
  /** @default 1 */
  readonly cpus?: number;
  /** @default 1 GiB, which is enough for current installers and cloud images */
  readonly memoryKib?: number;
  /** Absolute path of the qcow2 disk. @default none: the guest boots from its network */
  readonly diskPath?: string;
  readonly diskCache?: NewCache;
  /** Absolute path of a cloud-init seed image for the guest's first boot. @default none */
  readonly seedPath?: string;
  /** Gives the guest a display, and a cloud-init seed that its host builds in place of `seedPath`. @default none */
  readonly login?: CloudLogin;
  /** The firmware that the disk image needs. @default "bios" on architectures that have one */
  readonly firmware?: "bios" | "efi";
  /** The virtual network of the guest's interface. @default none: the guest has no interface */
  readonly network?: string;
  /** Addresses and host name that policy states; they are recorded in the metadata. */
  readonly interface?: EnvironmentInterface;
  /** Further devices. @default none */
  readonly devices?: readonly XmlElement[];
  readonly capabilities: HostCapabilities;
  /** Keeps the UUIDs and MAC addresses of different fleets distinct. */
  readonly identitySeed: string;
  /** Gives the UUID and the MAC address. @default they derive from the name */
  readonly id?: string | undefined;
}

export type BuildResult =
  | { readonly ok: true; readonly domain: XmlElement; readonly warnings: readonly string[] }
  | { readonly ok: false; readonly code: "NEEDS_SPEC" | "CAPABILITIES_UNUSABLE"; readonly message: string };

/** XML namespace of what Berth records in a guest's metadata. */
const metadataNamespace = "urn:berth:guest:1";

const memoryKibDefault = 1 << 20;

/** `<domain type=...>` values in order of preference, for the guest types that can be built. */
const buildable: Partial<Record<GuestType, readonly string[]>> = {
  kvm: ["kvm", "qemu"],
  test: ["test"],
  xen: ["xen"],
};

export function buildDomain(request: BuildRequest): BuildResult {
  if (request.type === "esx")
    return { ok: true, domain: buildMachine(request), warnings: buildWarnings(request, "vmware") };
  const types = buildable[request.type];
  if (types === undefined) {
    const message = `A guest of type ${request.type} cannot be built from resources alone; provide its XML with env_spec.`;
    return { ok: false, code: "NEEDS_SPEC", message };
  }
  for (const type of types) {
    const kind = chooseKind(request.capabilities, type);
    if (kind === undefined) continue;
    return { ok: true, domain: domainElement(request, type, kind), warnings: buildWarnings(request, type) };
  }
  const message = `The host's capabilities offer no guest of type ${types.join(" or ")}.`;
  return { ok: false, code: "CAPABILITIES_UNUSABLE", message };
}

function buildWarnings(request: BuildRequest, type: string): string[] {
  const warnings: string[] = [];
  if (request.type === "kvm" && type === "qemu") warnings.push("the host has no KVM: the guest is emulated, slowly");
  if (!hasDisk(request)) warnings.push("the guest has no disk: promise env_disk or env_baseline");
  return warnings;
}

/** Prefers the host's own architecture, and then full virtualization over paravirtualization. */
function chooseKind(capabilities: HostCapabilities, type: string): GuestKind | undefined {
  const fitting = capabilities.guests.filter((guest) => guest.domains.some((domain) => domain.type === type));
  const own = fitting.filter((guest) => guest.arch === capabilities.arch);
  return [own, fitting].flatMap((list) => [...list.filter((guest) => guest.osType === "hvm"), ...list])[0];
}

function domainElement(request: BuildRequest, type: string, kind: GuestKind): XmlElement {
  const isHvm = kind.osType === "hvm";
  const headroom = isQemu(type) && isX86(kind) ? hotplugHeadroom(request) : undefined;
  return newElement("domain", { type }, [
    newElement("name", {}, [request.name]),
    newElement("uuid", {}, [derivedIdentity(request, request.identitySeed).uuid]),
    metadataElement(request),
    headroom?.maxMemory,
    newElement("memory", { unit: "KiB" }, [String(request.memoryKib ?? memoryKibDefault)]),
    headroom?.vcpu ?? newElement("vcpu", {}, [String(request.cpus ?? 1)]),
    isHvm ? undefined : newElement("bootloader", {}, ["pygrub"]),
    osElement(request, kind),
    isHvm ? featuresElement(kind) : undefined,
    // Unlike host-passthrough, host-model gives the guest the same CPU on every host that supports the model.
    type === "kvm" || headroom !== undefined
      ? newElement("cpu", { mode: type === "kvm" ? "host-model" : undefined }, [headroom?.numa])
      : undefined,
    newElement("clock", { offset: "utc" }, isX86(kind) && isHvm && isQemu(type) ? timers() : []),
    newElement("on_poweroff", {}, ["destroy"]),
    newElement("on_reboot", {}, ["restart"]),
    newElement("on_crash", {}, ["destroy"]),
    newElement("devices", {}, devices(request, type, kind)),
  ]);
}

const isX86 = ({ arch }: GuestKind) => arch === "x86_64" || arch === "i686";
const isQemu = (type: string) => type === "kvm" || type === "qemu";

/** Enables ACPI, which the guest needs for shutdown requests and hot-plug. */
function featuresElement(kind: GuestKind): XmlElement | undefined {
  if (isX86(kind)) return newElement("features", {}, [newElement("acpi"), newElement("apic")]);
  return needsEfi(kind) ? newElement("features", {}, [newElement("acpi")]) : undefined;
}

/** Factor by which a running guest's vCPUs and memory can grow. Unused headroom costs only a few KiB. */
const growthMax = 4;
/** With more vCPUs, QEMU needs an IOMMU in the guest. */
const vcpusMax = 240;

/** vCPUs are hot-plugged one by one; memory is added as DIMMs, which need a NUMA cell. */
function hotplugHeadroom({ cpus = 1, memoryKib = memoryKibDefault }: BuildRequest) {
  const maximum = Math.max(cpus, Math.min(vcpusMax, cpus * growthMax));
  const cell = { id: "0", cpus: maximum === 1 ? "0" : `0-${maximum - 1}`, memory: String(memoryKib), unit: "KiB" };
  return {
    vcpu: newElement("vcpu", { current: maximum === cpus ? undefined : String(cpus) }, [String(maximum)]),
    maxMemory: newElement("maxMemory", { slots: "16", unit: "KiB" }, [String(memoryKib * growthMax)]),
    numa: newElement("numa", {}, [newElement("cell", cell)]),
  };
}

/** Keeps an x86 guest's time accurate on a busy host: missed ticks are made up, and the expensive HPET is off. */
function timers(): XmlElement[] {
  return [
    newElement("timer", { name: "rtc", tickpolicy: "catchup" }),
    newElement("timer", { name: "pit", tickpolicy: "delay" }),
    newElement("timer", { name: "hpet", present: "no" }),
  ];
}

/** On `q35` and `virt`, each hot-plugged device needs a PCIe root port that existed at boot. Half stay free. */
const portsCount = 14;

function ports(machine: string | undefined): XmlElement[] {
  if (machine !== "q35" && machine !== "virt") return [];
  return Array.from({ length: portsCount }, (_, index) => {
    return newElement("controller", { type: "pci", index: String(index + 1), model: "pcie-root-port" });
  });
}

function machineOf(kind: GuestKind): string | undefined {
  return ["q35", "virt"].find((name) => kind.machines.includes(name)) ?? kind.machines[0];
}

function osElement(request: BuildRequest, kind: GuestKind): XmlElement {
  const machine = machineOf(kind);
  const boot = kind.osType === "hvm" ? bootOrder(request) : [];
  const isEfi = needsEfi(kind) || (request.firmware === "efi" && kind.osType === "hvm");
  // Secure Boot would refuse images that no vendor has signed.
  const insecure = newElement("firmware", {}, [newElement("feature", { enabled: "no", name: "secure-boot" })]);
  return newElement("os", { firmware: isEfi ? "efi" : undefined }, [
    newElement("type", { arch: kind.arch, machine }, [kind.osType]),
    isEfi ? insecure : undefined,
    ...boot.map((dev) => newElement("boot", { dev })),
  ]);
}

/** On the machine type `virt`, only UEFI can boot from a disk. */
function needsEfi(kind: GuestKind): boolean {
  return kind.osType === "hvm" && machineOf(kind) === "virt";
}

function hasDisk({ diskPath, devices: further = [] }: BuildRequest): boolean {
  return diskPath !== undefined || further.some((device) => volumeNameIn(readDisk(device)?.place ?? "") !== undefined);
}

/** Installers come after the disk, because a new disk is empty and an installed one must boot. */
function bootOrder(request: BuildRequest): string[] {
  const { network, devices: further = [] } = request;
  return [
    ...(hasDisk(request) ? ["hd"] : []),
    ...(further.some(({ attributes }) => attributes.get("device") === "cdrom") ? ["cdrom"] : []),
    ...(network !== undefined || further.some(({ name }) => name === "interface") ? ["network"] : []),
  ];
}

export function metadataElement(guest: Pick<BuildRequest, "interface" | "login">): XmlElement | undefined {
  if (guest.interface === undefined && guest.login === undefined) return undefined;
  return newElement("metadata", {}, [
    guest.interface && addressesElement(guest.interface),
    guest.login && userDataElement(guest.login),
    guest.login && setupElement(guest.login),
    guest.login && staticAddressesElement(guest.login),
  ]);
}

function addressesElement(wanted: EnvironmentInterface): XmlElement {
  const name = wanted.name === undefined ? undefined : newElement("berth:hostname", {}, [wanted.name]);
  const addresses = wanted.addresses.map((address) => newElement("berth:address", {}, [address]));
  return newElement("berth:guest", { "xmlns:berth": metadataNamespace }, [name, ...addresses]);
}

function cloudDevices({ name, login, seedPath }: BuildRequest, kind: GuestKind): XmlElement[] {
  if (login === undefined) return seedPath === undefined ? [] : [seedElement(seedPath)];
  return [seedDisk(name), ...displayDevices(isX86(kind))];
}

export function displayDevices(hasVga: boolean): XmlElement[] {
  return [
    // The display has no password, so it listens on a socket instead of a port that every local user can reach.
    newElement("graphics", { type: "vnc" }, [newElement("listen", { type: "socket" })]),
    newElement("video", {}, [newElement("model", { type: hasVga ? "vga" : "virtio" })]),
  ];
}

function devices(request: BuildRequest, type: string, kind: GuestKind): (XmlElement | undefined)[] {
  const isFull = isQemu(type);
  const emulator = kind.domains.find((domain) => domain.type === type)?.emulator;
  return [
    emulator === undefined || !isFull ? undefined : newElement("emulator", {}, [emulator]),
    request.diskPath === undefined ? undefined : diskElement(request.diskPath, type, request.diskCache),
    ...(isFull ? cloudDevices(request, kind) : []),
    request.network === undefined ? undefined : interfaceElement(request, request.network, type),
    ...(request.devices ?? []),
    ...(isFull ? ports(machineOf(kind)) : []),
    newElement("serial", { type: "pty" }),
    newElement("console", { type: "pty" }),
    isFull
      ? newElement("channel", { type: "unix" }, [
          newElement("target", { type: "virtio", name: "org.qemu.guest_agent.0" }),
        ])
      : undefined,
    isFull
      ? newElement("rng", { model: "virtio" }, [newElement("backend", { model: "random" }, ["/dev/urandom"])])
      : undefined,
  ];
}

function diskElement(path: string, type: string, cache: NewCache): XmlElement {
  const target = type === "xen" ? { dev: "xvda", bus: "xen" } : { dev: "vda", bus: "virtio" };
  return newElement("disk", { type: "file", device: "disk" }, [
    newDriver("qcow2", { cache, discards: type !== "xen" && type !== "test" }),
    newElement("source", { file: path }),
    newElement("target", target),
  ]);
}

function seedElement(file: string): XmlElement {
  return newElement("disk", { type: "file", device: "cdrom" }, [
    newElement("driver", { name: "qemu", type: "raw" }),
    newElement("source", { file }),
    newElement("target", { dev: "sda", bus: "sata" }),
    newElement("readonly"),
  ]);
}

function interfaceElement(request: BuildRequest, network: string, type: string): XmlElement {
  return newElement("interface", { type: "network" }, [
    newElement("mac", {
      address: guestMac(derivedIdentity(request, request.identitySeed).name, 0, request.identitySeed),
    }),
    newElement("source", { network }),
    type === "xen" ? undefined : newElement("model", { type: "virtio" }),
  ]);
}
