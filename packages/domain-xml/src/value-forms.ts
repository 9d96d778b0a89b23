/**
 * Decides whether two spellings of a value are equivalent. libvirt normalizes its input: sizes to KiB, hexadecimal
 * numbers to a fixed width, MACs to lower case, `pc` to `pc-i440fx-7.2`, and CPU lists to ranges. The table of element
 * kinds assigns each value its form.
 */
import { normalAddress, prefixOfNetmask } from "./ip-address.ts";
import { bytesPerUnit, sizeKib } from "./memory-size.ts";
import { normalUuid } from "./uuid.ts";
import { attributeOf, textOf, type XmlElement } from "./xml-tree.ts";

/**
 * `word`: a name, or any spelling of a number, MAC address, IP address or UUID. `exact`: compared literally, even if it
 * looks like a number. `size`: scaled by the `unit` attribute. `prefix`: a network size, given as a netmask or a prefix
 * length.
 */
export type ValueForm =
  | "word"
  | "exact"
  | "size"
  | "prefix"
  | "processors"
  | "machine"
  | "video-memory"
  | "os-type"
  | "uuid";

type Same = (left: string, right: string) => boolean;

const sameTexts: Readonly<Record<Exclude<ValueForm, "size" | "prefix">, Same>> = {
  word: sameWord,
  exact: () => false,
  processors: sameCpuList,
  machine: sameMachine,
  // QEMU takes only powers of two here, and libvirt rounds up.
  "video-memory": (left, right) => number.test(left) && number.test(right) && roundedUp(left) === roundedUp(right),
  // libvirt accepts the old name "linux" for a paravirtual Xen guest, and may report either name.
  "os-type": (left, right) => [left, right].every((word) => word === "linux" || word === "xen"),
  uuid: (left, right) => normalUuid(left) === normalUuid(right),
};

export function isSameText(form: ValueForm, left: XmlElement, right: XmlElement): boolean {
  const [one, other] = [textOf(left), textOf(right)];
  const size =
    form === "size" || [left, right].some(({ attributes }) => attributes.has("unit")) ? sizeKib(left) : undefined;
  if (size !== undefined) return size === sizeKib(right);
  return one === other || (form !== "size" && form !== "prefix" && form !== "word" && sameTexts[form](one, other));
}

export function isSameAttribute(form: ValueForm, name: string, left: XmlElement, right: XmlElement): boolean {
  const [one = "", other] = [attributeOf(left, name), attributeOf(right, name)];
  const size = form === "size" && other !== undefined ? sizeOfAttribute(name, left) : undefined;
  if (size !== undefined) return size === sizeOfAttribute(name, right);
  if (one === other) return true;
  if (form === "prefix") return prefixOf(left) !== undefined && prefixOf(left) === prefixOf(right);
  return other !== undefined && (form === "size" ? sameWord : sameTexts[form])(one, other);
}

function sameWord(left: string, right: string): boolean {
  if (number.test(left) && number.test(right)) return Number(left) === Number(right);
  if (mac.test(left)) return left.toLowerCase() === right.toLowerCase();
  const address = normalAddress(left);
  if (address !== undefined) return address === normalAddress(right);
  const uuid = normalUuid(left);
  if (uuid !== undefined) return uuid === normalUuid(right);
  return interfaceTemplate.test(left) && right.startsWith(left.slice(0, -"%d".length));
}

const number = /^(?:0x[0-9A-Fa-f]{1,12}|[0-9]{1,15})$/;
const mac = /^[0-9A-Fa-f]{2}(?::[0-9A-Fa-f]{2}){5}$/;
/** A name template such as `virbr%d`, in which libvirt chooses the number. */
const interfaceTemplate = /^[A-Za-z0-9_-]+%d$/;

function roundedUp(text: string): number {
  const kib = Number(text);
  return kib <= 1 ? kib : 2 ** Math.ceil(Math.log2(kib));
}

/** `pc` is an alias for the host's newest `pc-i440fx-*`, `q35` for `pc-q35-*`, and `virt` for `virt-*`. */
function sameMachine(left: string, right: string): boolean {
  const family = machineFamilies[left] ?? `${left}-`;
  return right.startsWith(family) && !/-[0-9]+\.[0-9]+$/.test(left);
}

const machineFamilies: Readonly<Record<string, string>> = { pc: "pc-i440fx-", q35: "pc-q35-" };

export function sizeOfAttributeKib(name: string, element: XmlElement): number | undefined {
  const bytes = sizeOfAttribute(name, element);
  return bytes === undefined ? undefined : Number(bytes / 1024n);
}

function sizeOfAttribute(name: string, element: XmlElement): bigint | undefined {
  const text = attributeOf(element, name) ?? "";
  const unit = bytesPerUnit(attributeOf(element, "unit") ?? "KiB");
  return unit === undefined || !/^[0-9]{1,19}$/.test(text) ? undefined : BigInt(text) * unit;
}

function prefixOf(element: XmlElement): number | undefined {
  const prefix = attributeOf(element, "prefix");
  return prefix === undefined ? prefixOfNetmask(attributeOf(element, "netmask") ?? "") : Number(prefix);
}

/** Compares CPU lists as sets, so that `0-3,^1` equals `0,2,3`. */
function sameCpuList(left: string, right: string): boolean {
  const members = parseCpuList(left);
  const others = parseCpuList(right);
  if (members === undefined || others === undefined || members.size !== others.size) return false;
  return [...members].every((cpu) => others.has(cpu));
}

export function parseCpuList(text: string): ReadonlySet<number> | undefined {
  const members = new Set<number>();
  for (const part of text.split(",")) {
    const match = /^\s*(\^)?([0-9]{1,5})(?:-([0-9]{1,5}))?\s*$/.exec(part);
    if (match === null) return undefined;
    const first = Number(match[2]);
    const last = match[3] === undefined ? first : Number(match[3]);
    for (let cpu = first; cpu <= last; cpu += 1) {
      if (match[1] === undefined) members.add(cpu);
      else members.delete(cpu);
    }
  }
  return members;
}
