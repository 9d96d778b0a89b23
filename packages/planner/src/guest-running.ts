/**
 * Plans the live changes that a running guest lacks, as far as they are possible without a restart.
 *
 * The table of element kinds names the call for each change. Whether the hypervisor supports it for this guest is not
 * predicted: the call is tried once, and if it is rejected, the change is reported as pending with the hypervisor's
 * reason.
 */
import {
  attributeOf,
  childNamed,
  childrenNamed,
  type Difference,
  type DomainSize,
  descend,
  deviceKey,
  devicesIn,
  diskSerial,
  disksByTarget,
  domainSize,
  elementsOf,
  ioThreads,
  isWritableDisk,
  kindOf,
  newElement,
  type PartChange,
  parseXml,
  sameImageName,
  seededMac,
  sizeKib,
  textOf,
  writeXml,
  type XmlElement,
} from "@berth/domain-xml";
import { type LiveChange, liveWork } from "./live-changes.ts";
import type { PendingChange } from "./plan-types.ts";
import type { DomainStep } from "./step.ts";

/** The definitions of one guest as XML. `LiveRequest` explains each field. */
export interface RunningRequest {
  readonly domain: string;
  readonly from: string;
  readonly last: string;
  readonly to: string;
  readonly active: string;
  readonly tried: Readonly<Record<string, string>>;
}

export interface RunningWork {
  readonly steps: readonly DomainStep[];
  readonly pending: readonly PendingChange[];
}

type GuestCall = DomainStep extends infer Step
  ? Step extends DomainStep
    ? Omit<Step, "domain" | "reason" | "tag" | "asks">
    : never
  : never;

const nextBoot = "it takes effect only at a start";

/** Plans a running guest's live changes. Plans nothing if a definition cannot be parsed. */
export function runningWork({ domain, from, last, to, active, tried }: RunningRequest): RunningWork {
  const [start, before, after, now] = [from, last, to, active].map((xml) => parseXml(xml));
  if (start?.ok !== true || before?.ok !== true || after?.ok !== true || now?.ok !== true) {
    return { steps: [], pending: [] };
  }
  const request = { from: start.root, last: before.root, to: after.root, active: now.root, tried };
  const { attempts, deferred } = liveWork(request, (change, wanted) => callFor(change, wanted, now.root));
  return {
    steps: attempts.map(({ change: { what, name }, call }) => {
      return { ...call, domain, tag: "live", reason: what, asks: name } as DomainStep;
    }),
    pending: deferred.map(({ change: { what }, why }) => ({ what, why, tag: "next boot" })),
  };
}

/** A transient guest's only definition contains the aliases and labels that libvirt generates at each start. */
function isGeneratedAtStart({ path, wanted }: Difference): boolean {
  return (
    wanted === undefined && (path.endsWith("/alias") || path === "seclabel/label" || path === "seclabel/imagelabel")
  );
}

function callFor({ differences }: LiveChange, wanted: XmlElement, now: XmlElement): GuestCall | string {
  if (differences.every(isGeneratedAtStart)) return "met";
  const [first] = differences;
  if (first?.part !== undefined && replacesSeededInterface(first.part, wanted, now))
    return "cloud-init gives the guest's addresses to another interface only at a start";
  if (first?.part !== undefined && replacesDisk(first.part, wanted, now))
    return "a disk replaces another only at a start, which checks that it is no outdated copy";
  if (first?.part !== undefined) return partCall(first.part, differences, now);
  const path = first?.path ?? "";
  if (isOnlyCell(path, wanted)) return "met";
  switch (kindOf("domain", /^\w*/.exec(path)?.[0] ?? "").live) {
    case "vcpus":
      return vcpuCall(path, domainSize(wanted), domainSize(now));
    case "memory":
      return memoryCall(path, domainSize(wanted), domainSize(now));
    case "iothreads":
      return iothreadsCall(ioThreads(wanted), ioThreads(now));
    default:
      return path.startsWith("iothreadids") ? iothreadsCall(ioThreads(wanted), ioThreads(now)) : nextBoot;
  }
}

/** Whether the change is one half of replacing the interface that cloud-init has configured. */
function replacesSeededInterface({ element }: PartChange, wanted: XmlElement, now: XmlElement): boolean {
  const [next, present] = [seededMac(wanted), seededMac(now)];
  if (element.name !== "interface" || next === undefined || present === undefined) return false;
  const has = (domain: XmlElement, mac: string) => devicesIn(domain).some((device) => deviceKey(device) === mac);
  return !has(now, next) && !has(wanted, present) && [next, present].includes(deviceKey(element));
}

/** Whether the change is one half of replacing a disk with what may be its copy under another target. */
function replacesDisk({ how, element }: PartChange, wanted: XmlElement, now: XmlElement): boolean {
  if (element.name !== "disk" || how === "update" || !isWritableDisk(element)) return false;
  const [own, other] =
    how === "attach" ? [disksByTarget(wanted), disksByTarget(now)] : [disksByTarget(now), disksByTarget(wanted)];
  return [...other].some(([target, disk]) => {
    const counterpart = own.get(target);
    const isKept = counterpart !== undefined && sameImageName(counterpart, disk);
    return !isKept && isWritableDisk(disk) && diskSerial(disk) === diskSerial(element);
  });
}

function partCall({ call, how, element }: PartChange, differences: readonly Difference[], now: XmlElement) {
  const isGone = how === "detach";
  switch (call) {
    case "title":
    case "description":
      return { kind: "set-metadata", what: call, value: isGone ? "" : textOf(element) } as const;
    case "note":
      return metadataCall(isGone ? undefined : element, element, now);
    case "pin-vcpu":
    case "pin-emulator":
    case "pin-iothread": {
      const thread = Number(attributeOf(element, "vcpu") ?? attributeOf(element, "iothread") ?? 0);
      const processors = isGone ? undefined : attributeOf(element, "cpuset");
      return {
        kind: "pin-thread",
        of: pinned[call],
        thread,
        ...(processors === undefined ? {} : { processors }),
      } as const;
    }
    case "cpu-limit":
      return cpuLimit(element.name, isGone ? undefined : Number(textOf(element)));
    case "memory-limits":
      return memoryLimits(how, element, differences);
    default:
      return deviceCall(how, element, differences);
  }
}

const pinned = { "pin-vcpu": "vcpu", "pin-emulator": "emulator", "pin-iothread": "iothread" } as const;

/** Shares cannot be removed live, because their default differs between hosts. */
function cpuLimit(name: string, stated: number | undefined): GuestCall | string {
  const value = stated ?? (name.endsWith("quota") ? -1 : name.endsWith("period") ? periodDefault : undefined);
  const parameter = { shares: "cpu_shares", period: "vcpu_period", quota: "vcpu_quota" }[name] ?? name;
  return value === undefined ? nextBoot : { kind: "limit-guest", of: "cpu", limits: { [parameter]: value } };
}

/** libvirt's default scheduler period, in microseconds. */
const periodDefault = 100_000;

/** One call sets all limits, because the combined memory and swap limit must never be below the memory limit. */
function memoryLimits(how: PartChange["how"], element: XmlElement, differences: readonly Difference[]) {
  const stated = new Map(elementsOf(element).map((limit) => [limit.name, sizeKib(limit)]));
  const names =
    how === "update" ? differences.map(({ path }) => path.slice(path.indexOf("/") + 1)) : [...stated.keys()];
  const limits = names.map((name) => [name, (how === "detach" ? undefined : stated.get(name)) ?? unlimited] as const);
  return { kind: "limit-guest", of: "memory", limits: Object.fromEntries(limits) } as const;
}

/** The value in KiB that means unlimited. */
const unlimited = Number.MAX_SAFE_INTEGER;

/** A lower maximum needs no live change, since only the current count matters. A higher maximum requires a restart. */
function vcpuCall(path: string, wanted: DomainSize, now: DomainSize): GuestCall | string {
  if (path === "vcpu") {
    return wanted.vcpusMaximum <= now.vcpusMaximum ? "met" : `the running guest takes at most ${now.vcpusMaximum}`;
  }
  if (path !== "vcpu@current") return nextBoot;
  const count = Math.min(wanted.vcpusCurrent, now.vcpusMaximum);
  return count === now.vcpusCurrent ? "met" : { kind: "set-vcpus", count, live: true, config: false };
}

/** Returns the call for a memory change. Sizes are compared in MiB, which is QEMU's granularity. */
function memoryCall(path: string, wanted: DomainSize, now: DomainSize): GuestCall | string {
  const [maximum, currentMaximum] = [mib(wanted.memoryKib), mib(now.memoryKib)];
  if (path === "memory") return maximum <= currentMaximum ? "met" : moreMemory(wanted, now);
  if (path !== "currentMemory") return nextBoot;
  const kib = Math.min(wanted.currentMemoryKib, now.memoryKib);
  return mib(kib) === mib(now.currentMemoryKib) ? "met" : { kind: "set-memory", kib, live: true, config: false };
}

/** Hot-plugs a DIMM for the current run only. At the next start, the added memory is part of the base memory. */
function moreMemory({ memoryKib }: DomainSize, now: DomainSize): GuestCall | string {
  const more = memoryKib - now.memoryKib;
  if (memoryKib > now.memoryMaximumKib) return `the running guest takes at most ${now.memoryMaximumKib} KiB`;
  if (more % dimmKib !== 0) return `the running guest takes memory in steps of ${dimmKib / 1024} MiB`;
  const target = newElement("target", {}, [
    newElement("size", { unit: "KiB" }, [String(more)]),
    newElement("node", {}, ["0"]),
  ]);
  return { kind: "change-device", how: "attach", xml: writeXml(newElement("memory", { model: "dimm" }, [target])) };
}

/** The granularity of memory hot-plug in Linux on x86. */
const dimmKib = 128 * 1024;

/** The size of a guest's only NUMA cell follows the total memory, which is a separate difference. */
function isOnlyCell(path: string, wanted: XmlElement): boolean {
  const numa = descend(wanted, "cpu", "numa");
  return /^cpu\/numa\/cell.*@memory$/.test(path) && numa !== undefined && childrenNamed(numa, "cell").length === 1;
}

const mib = (kib: number) => Math.ceil(kib / 1024);

function iothreadsCall(wanted: ReadonlySet<number>, now: ReadonlySet<number>): GuestCall | string {
  const add = [...wanted].filter((id) => !now.has(id));
  const remove = [...now].filter((id) => !wanted.has(id));
  return add.length + remove.length === 0 ? "met" : { kind: "set-iothreads", add, remove };
}

/** libvirt identifies a metadata element by its namespace, taken from the new or the existing element. */
function metadataCall(note: XmlElement | undefined, { name }: XmlElement, now: XmlElement): GuestCall | string {
  const metadata = childNamed(now, "metadata");
  const prefix = name.includes(":") ? name.slice(0, name.indexOf(":")) : "";
  const attribute = prefix === "" ? "xmlns" : `xmlns:${prefix}`;
  const [own, old] = [note, metadata && childNamed(metadata, name)].map((each) => each && attributeOf(each, attribute));
  const namespace = own ?? old;
  if (namespace === undefined || prefix === "") return nextBoot;
  const value = note === undefined ? "" : writeXml(note);
  return { kind: "set-metadata", what: "element", value, prefix, namespace };
}

function deviceCall(how: PartChange["how"], device: XmlElement, differences: readonly Difference[]): GuestCall {
  const limits = childNamed(device, "iotune");
  if (how === "update" && differences.every(({ path }) => path.includes("/iotune"))) {
    const target = childNamed(device, "target");
    const stated =
      limits?.children.flatMap((node) => (typeof node === "string" ? [] : [[node.name, textOf(node)]])) ?? [];
    return {
      kind: "limit-disk",
      disk: (target && attributeOf(target, "dev")) ?? "",
      limits: Object.fromEntries(stated),
    };
  }
  return { kind: "change-device", how, xml: writeXml(device) };
}
