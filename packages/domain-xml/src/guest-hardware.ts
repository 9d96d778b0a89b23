import { isSeedPath } from "./cloud-seed.ts";
import { domainSize } from "./definition-facts.ts";
import { describeSource, imageFormat, isWritableDisk } from "./disk-images.ts";
import { readDisk } from "./guest-disks.ts";
import { childNamed, childrenNamed, elementsOf, type XmlElement } from "./xml-tree.ts";

/** A summary of a definition that has no secrets. It is sent and printed with these field names. */
export interface GuestHardware {
  readonly vcpus: number;
  readonly vcpus_max: number;
  readonly memory_bytes: number;
  readonly memory_max_bytes: number;
  readonly disks: readonly HardwareDisk[];
  readonly nics: readonly { readonly mac: string; readonly type: string; readonly source: string }[];
}

export interface HardwareDisk {
  readonly target: string;
  /** `disk`, `cdrom`, `floppy` or `lun`. */
  readonly device: string;
  /** Null for an empty drive. */
  readonly source: string | null;
  readonly format: string | null;
  readonly writable: boolean;
}

export function devicesIn(domain: XmlElement): readonly XmlElement[] {
  return childrenNamed(domain, "devices").flatMap(elementsOf);
}

/** A disk's target, or an interface's MAC address. Empty for other devices. */
export function deviceKey(device: XmlElement): string {
  if (device.name === "disk") return childNamed(device, "target")?.attributes.get("dev") ?? "";
  return childNamed(device, "mac")?.attributes.get("address")?.toLowerCase() ?? "";
}

/** The cloud-init seed is left out. */
export function guestHardware(domain: XmlElement): GuestHardware {
  const size = domainSize(domain);
  const devices = devicesIn(domain);
  const disks = devices.filter((each) => each.name === "disk" && !isSeedPath(describeSource(each)));
  return {
    vcpus: size.vcpusCurrent,
    vcpus_max: size.vcpusMaximum,
    memory_bytes: size.currentMemoryKib * 1024,
    memory_max_bytes: size.memoryMaximumKib * 1024,
    disks: disks.map((disk) => ({
      target: deviceKey(disk),
      device: disk.attributes.get("device") ?? "disk",
      source: readDisk(disk) === undefined ? null : describeSource(disk),
      format: imageFormat(disk) ?? null,
      writable: isWritableDisk(disk),
    })),
    nics: devices.filter(({ name }) => name === "interface").map(nicOf),
  };
}

/** A running guest shows an interface on a bridged virtual network as one of type `bridge`. */
function nicOf(nic: XmlElement): GuestHardware["nics"][number] {
  const source = childNamed(nic, "source")?.attributes;
  return {
    mac: deviceKey(nic),
    type: source?.has("network") ? "network" : (nic.attributes.get("type") ?? ""),
    source: source?.get("network") ?? source?.get("bridge") ?? source?.get("dev") ?? "",
  };
}
