/**
 * A table of rules for each kind of element: how it is identified, whether it changes as a single value, which
 * spellings are equivalent, whether libvirt adds it by default, and which call changes it live. An element without a
 * row is identified by its position among its kind, is merged part by part, and takes effect at the next start.
 */
import { normalAddress } from "./ip-address.ts";
import { isSameAttribute, isSameText, type ValueForm } from "./value-forms.ts";
import { attributeOf, childNamed, elementsOf, textOf, withoutChildren, type XmlElement } from "./xml-tree.ts";

/**
 * The libvirt call that adds, removes or changes an element while the guest runs:
 * - `device`: attach, detach and update device.
 * - `title`, `description`, `note`: set metadata.
 * - `vcpus`, `memory`: set vCPUs and memory.
 * - `iothreads`: add and delete I/O threads.
 * - `pin-*`: pin a thread to host CPUs.
 * - `cpu-limit`, `memory-limits`: set scheduler and memory parameters.
 */
export type LiveCall =
  | "device"
  | "title"
  | "description"
  | "note"
  | "vcpus"
  | "memory"
  | "iothreads"
  | "pin-vcpu"
  | "pin-emulator"
  | "pin-iothread"
  | "cpu-limit"
  | "memory-limits";

export interface ElementKind {
  /** Returns the key that identifies an element, or `undefined` if it has none. @default no element has a key */
  readonly key?: (element: XmlElement) => string | undefined;
  /** An element keeps its identity when its key changes. @default another key means another element */
  readonly rekeys?: true;
  /** An attribute that must be equal for keyless elements to be matched by order. @default any element matches */
  readonly sort?: string;
  /**
   * There may be several keyless elements of this kind. @default false: an element that others added matches the one
   * that policy adds later
   */
  readonly several?: true;
  /**
   * `value`: replaced as a whole. `list`: all elements of the kind form one ordered value. `identity`: never changed.
   * @default merged part by part
   */
  readonly unit?: "value" | "list" | "identity";
  /** libvirt adds such elements by default if policy states none. @default false */
  readonly filledIn?: true;
  /** Attributes that libvirt renumbers whenever it parses the definition, whatever their stated value. @default none */
  readonly numbered?: readonly string[];
  /**
   * libvirt never adds such elements, so a network's policy lists all of them and others are removed. In a guest, extra
   * elements belong to the operator. @default false
   */
  readonly complete?: true;
  /** The call that changes the element live. @default none: a change takes effect at the next start */
  readonly live?: LiveCall;
  /** Set only in rows keyed by a bare name, because a value is compared the same way everywhere. @default `word` */
  readonly form?: ValueForm;
}

type Identify = NonNullable<ElementKind["key"]>;

const by =
  (attribute: string): Identify =>
  (element) =>
    attributeOf(element, attribute);

const byChild =
  (child: string, attribute: string): Identify =>
  (element) => {
    const found = childNamed(element, child);
    return found === undefined ? undefined : attributeOf(found, attribute)?.toLowerCase();
  };

const byAddress: Identify = (element) => normalAddress(attributeOf(element, "address") ?? "");

/** Keyed by path: `*` matches any name, a bare name matches that element anywhere, and `@name` an attribute. */
const elementKinds: Readonly<Record<string, ElementKind>> = {
  "domain/name": { unit: "identity" },
  "domain/uuid": { unit: "identity" },
  "domain/title": { live: "title" },
  "domain/description": { live: "description" },
  "domain/metadata/*": { unit: "value", live: "note" },
  "domain/vcpu": { live: "vcpus" },
  "domain/memory": { live: "memory" },
  "domain/currentMemory": { live: "memory" },
  "domain/iothreads": { live: "iothreads" },
  "domain/iothreadids/iothread": { key: by("id"), live: "iothreads" },
  "domain/cputune/vcpupin": { key: by("vcpu"), live: "pin-vcpu" },
  "domain/cputune/emulatorpin": { live: "pin-emulator" },
  "domain/cputune/iothreadpin": { key: by("iothread"), live: "pin-iothread" },
  "domain/cputune/shares": { live: "cpu-limit" },
  "domain/cputune/period": { live: "cpu-limit" },
  "domain/cputune/quota": { live: "cpu-limit" },
  "domain/cputune/global_period": { live: "cpu-limit" },
  "domain/cputune/global_quota": { live: "cpu-limit" },
  "domain/cputune/emulator_period": { live: "cpu-limit" },
  "domain/cputune/emulator_quota": { live: "cpu-limit" },
  "domain/cputune/iothread_period": { live: "cpu-limit" },
  "domain/cputune/iothread_quota": { live: "cpu-limit" },
  "domain/memtune": { live: "memory-limits" },
  "domain/cpu/numa/cell": { key: by("id") },
  "domain/os/boot": { unit: "list" },
  "domain/os/initarg": { unit: "list" },
  "domain/os/initenv": { unit: "list" },
  "domain/sysinfo/oemStrings": { unit: "value" },
  "domain/qemu:commandline": { unit: "value" },

  "domain/devices/*": { live: "device" },
  "domain/devices/disk": { key: byChild("target", "dev"), live: "device" },
  "domain/devices/filesystem": { key: byChild("target", "dir"), live: "device" },
  "domain/devices/interface": { key: byChild("mac", "address"), several: true, live: "device" },
  "domain/devices/serial": { key: byChild("target", "port"), live: "device" },
  "domain/devices/parallel": { key: byChild("target", "port"), live: "device" },
  "domain/devices/channel": { key: byChild("target", "name"), sort: "type", several: true, live: "device" },
  "domain/devices/input": { sort: "type", several: true, live: "device" },
  "domain/devices/rng": { several: true, live: "device" },
  "domain/devices/video": { several: true, live: "device" },
  "domain/devices/memory": { several: true, live: "device" },
  "domain/devices/redirdev": { several: true, live: "device" },
  "domain/devices/smartcard": { several: true, live: "device" },
  "domain/devices/console/target": { numbered: ["port"] },
  "domain/devices/graphics": { key: by("type"), live: "device" },
  "domain/devices/sound": { key: by("model"), live: "device" },
  "domain/devices/watchdog": { key: by("model"), live: "device" },
  "domain/devices/panic": { key: by("model"), live: "device" },
  "domain/devices/audio": { key: by("id"), live: "device" },
  "domain/devices/shmem": { key: by("name"), live: "device" },
  "domain/devices/hostdev": { key: hostDevice, live: "device" },
  "domain/devices/lease": { key: (lease) => textOf(childNamed(lease, "key") ?? lease) || undefined, live: "device" },
  "domain/devices/interface/ip": { key: byAddress, rekeys: true, sort: "family" },
  "domain/devices/controller": { key: controller, sort: "type", filledIn: true, live: "device" },

  "network/name": { unit: "identity" },
  "network/uuid": { unit: "identity" },
  "network/metadata/*": { unit: "value" },
  "network/dnsmasq:options": { unit: "value" },
  "network/forward": { complete: true },
  "network/domain": { complete: true },
  "network/dns": { complete: true },
  "network/dns/host": { key: by("ip"), complete: true },
  "network/dns/host/hostname": { complete: true },
  "network/dns/srv": { complete: true },
  "network/dns/txt": { complete: true },
  "network/dns/forwarder": { complete: true },
  "network/forward/nat/address": {},
  "network/forward/interface": { unit: "list" },
  "network/ip": { key: byAddress, rekeys: true, sort: "family", complete: true },
  "network/ip/tftp": { complete: true },
  "network/ip/dhcp": { complete: true },
  "network/ip/dhcp/range": { key: by("start"), complete: true },
  "network/ip/dhcp/host": {
    key: (host) => attributeOf(host, "mac")?.toLowerCase() ?? attributeOf(host, "ip"),
    complete: true,
  },
  "network/ip/dhcp/bootp": { complete: true },
  "network/route": { key: byAddress, complete: true },
  "network/portgroup": { key: by("name"), complete: true },
  "network/bandwidth": { complete: true },
  "network/mtu": { complete: true },
  "network/vlan": { complete: true },
  "network/virtualport": { complete: true },

  address: { filledIn: true },
  timer: { key: by("name") },
  feature: { key: by("name") },
  cookie: { key: by("name") },
  entry: { key: by("name") },
  uuid: { form: "uuid" },
  type: { form: "os-type" },
  memory: { form: "size" },
  currentMemory: { form: "size" },
  maxMemory: { form: "size" },
  hard_limit: { form: "size" },
  soft_limit: { form: "size" },
  swap_hard_limit: { form: "size" },
  min_guarantee: { form: "size" },

  "@memory": { form: "size" },
  "@size": { form: "size" },
  "@netmask": { form: "prefix" },
  "@prefix": { form: "prefix" },
  "@machine": { form: "machine" },
  "@cpuset": { form: "processors" },
  "@nodeset": { form: "processors" },
  "@cpus": { form: "processors" },
  "@memnode": { form: "processors" },
  "@ram": { form: "video-memory" },
  "@vram": { form: "video-memory" },
  "@vram64": { form: "video-memory" },
  "@vgamem": { form: "video-memory" },
  "@passwd": { form: "exact" },
  "@username": { form: "exact" },
  "@network": { form: "exact" },
  "@portgroup": { form: "exact" },
  "@pool": { form: "exact" },
  "@volume": { form: "exact" },
};

const ordinary: ElementKind = {};

export function isNumbered(path: string, attribute: string): boolean {
  return elementKinds[path]?.numbered?.includes(attribute) === true;
}

/** Returns the value form of an element's text, or of an attribute if `name` begins with `@`. */
export function formOf(name: string): ValueForm {
  return elementKinds[name]?.form ?? "word";
}

export function sameText(left: XmlElement, right: XmlElement): boolean {
  return isSameText(formOf(left.name), left, right);
}

export function sameAttribute(name: string, left: XmlElement, right: XmlElement): boolean {
  return isSameAttribute(formOf(`@${name}`), name, left, right);
}

/** Returns the rules for the child `name` of `parent`, which is a path such as `domain/devices`. */
export function kindOf(parent: string, name: string): ElementKind {
  return elementKinds[`${parent}/${name}`] ?? elementKinds[`${parent}/*`] ?? elementKinds[name] ?? ordinary;
}

/** Children of the root that contain live-changeable elements. Their presence is not itself a difference. */
export const liveContainers: ReadonlySet<string> = new Set(
  Object.entries(elementKinds).flatMap(([path, { live }]) => {
    const [root, container, element] = path.split("/");
    return live !== undefined && root === "domain" && element !== undefined ? [container ?? ""] : [];
  }),
);

function controller(element: XmlElement): string | undefined {
  const index = attributeOf(element, "index");
  return index === undefined ? undefined : `${attributeOf(element, "type")} ${index}`;
}

/** The address of a device selected by vendor and product is ignored, because libvirt adds it at run time. */
function hostDevice(element: XmlElement): string | undefined {
  const source = childNamed(element, "source");
  if (source === undefined) return undefined;
  return outline(childNamed(source, "vendor") === undefined ? source : withoutChildren(source, "address"));
}

function outline(element: XmlElement): string {
  const attributes = [...element.attributes]
    .filter(([name]) => name !== "startupPolicy")
    .map(([name, value]) => `${name}=${/^0x[0-9a-f]+$/i.test(value) ? Number(value) : value.toLowerCase()}`);
  return `${element.name}(${attributes.sort().join(" ")})${elementsOf(element).map(outline).sort().join("")}`;
}
