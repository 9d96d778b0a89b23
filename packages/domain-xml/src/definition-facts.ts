import { sizeKib } from "./memory-size.ts";
import { normalUuid, uuidElement } from "./uuid.ts";
import { attributeOf, childNamed, childrenNamed, descend, textOf, type XmlElement } from "./xml-tree.ts";

export interface DomainSize {
  readonly vcpusMaximum: number;
  /** vCPUs that are online at boot. At most `vcpusMaximum`. */
  readonly vcpusCurrent: number;
  readonly memoryKib: number;
  /** The memory that the balloon leaves to the guest. At most `memoryKib`. */
  readonly currentMemoryKib: number;
  /** Limit for memory hot-plug. Equal to `memoryKib` if hot-plug is not configured. */
  readonly memoryMaximumKib: number;
  /** Whether the guest has a balloon, without which its memory cannot change while it runs. */
  readonly balloon: boolean;
}

/** Reads the size from a definition that libvirt has normalized. */
export function domainSize(domain: XmlElement): DomainSize {
  const vcpu = childNamed(domain, "vcpu");
  const vcpusMaximum = vcpu === undefined ? 1 : Number.parseInt(textOf(vcpu), 10);
  const stated = vcpu === undefined ? undefined : attributeOf(vcpu, "current");
  const memoryKib = kibOf(domain, "memory") ?? 0;
  const balloon = descend(domain, "devices", "memballoon");
  return {
    vcpusMaximum,
    vcpusCurrent: stated === undefined ? vcpusMaximum : Number.parseInt(stated, 10),
    memoryKib,
    currentMemoryKib: kibOf(domain, "currentMemory") ?? memoryKib,
    memoryMaximumKib: kibOf(domain, "maxMemory") ?? memoryKib,
    balloon: balloon === undefined || attributeOf(balloon, "model") !== "none",
  };
}

function kibOf(domain: XmlElement, name: string): number | undefined {
  const element = childNamed(domain, name);
  return element === undefined ? undefined : sizeKib(element);
}

/** Returns the IDs of the I/O threads: the stated IDs, filled up with the lowest free IDs to the thread count. */
export function ioThreads(domain: XmlElement): ReadonlySet<number> {
  const ids = childNamed(domain, "iothreadids");
  const threads = new Set(
    (ids ? childrenNamed(ids, "iothread") : []).map((thread) => Number(attributeOf(thread, "id"))),
  );
  const count = Number(textOf(descend(domain, "iothreads") ?? domain)) || 0;
  for (let id = 1; threads.size < count; id += 1) threads.add(id);
  return threads;
}

export function usesDisk(domain: XmlElement, path: string): boolean {
  const devices = childNamed(domain, "devices");
  return (devices === undefined ? [] : childrenNamed(devices, "disk")).some((disk) => {
    const source = childNamed(disk, "source");
    return source !== undefined && attributeOf(source, "file") === path;
  });
}

/** Lists a guest's irreplaceable data: writable disks, and the UEFI variables and TPM state that they may need. */
export function filesOf(domain: XmlElement): string[] {
  const devices = childNamed(domain, "devices");
  const disks = (devices === undefined ? [] : childrenNamed(devices, "disk")).flatMap((disk) => {
    const source = childNamed(disk, "source");
    if (source === undefined || childNamed(disk, "readonly") !== undefined) return [];
    const named = ["file", "dev", "dir", "name", "volume"].map((name) => attributeOf(source, name));
    return named.find((place) => place !== undefined) ?? [];
  });
  const nvram = descend(domain, "os", "nvram");
  const tpm = devices === undefined ? undefined : descend(devices, "tpm", "backend");
  const uuid = childNamed(domain, "uuid");
  const isEmulated = tpm !== undefined && attributeOf(tpm, "type") === "emulator" && uuid !== undefined;
  return [
    ...disks,
    ...(nvram === undefined || textOf(nvram) === "" ? [] : [`${textOf(nvram)} (UEFI variables)`]),
    ...(isEmulated ? [`/var/lib/libvirt/swtpm/${textOf(uuid)} (TPM state)`] : []),
  ];
}

export function networksOf(domain: XmlElement): string[] {
  const devices = childNamed(domain, "devices");
  return (devices?.children ?? []).flatMap((node) => {
    if (typeof node === "string" || node.name !== "interface") return [];
    const source = childNamed(node, "source");
    const network = source === undefined ? undefined : attributeOf(source, "network");
    return network === undefined ? [] : [network];
  });
}

export function conflictingUuid(wanted: XmlElement, observedUuid: string): string | undefined {
  const element = uuidElement(wanted);
  if (element === undefined) return undefined;
  const stated = normalUuid(textOf(element)) ?? textOf(element);
  return stated === normalUuid(observedUuid) ? undefined : stated;
}
