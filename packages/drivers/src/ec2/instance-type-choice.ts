/** Picks an instance type for a size. The choice is deterministic, so every host picks the same type. */
import type { InstanceTypeInfo } from "@aws-sdk/client-ec2";
import type { RequestedSize } from "@berth/planner";

export interface TypeRequirements {
  readonly architecture: string;
  readonly bootMode: string | undefined;
  readonly hasEnaDriver: boolean | undefined;
  readonly virtualization: string | undefined;
  readonly rootDevice: string | undefined;
  readonly hibernates: boolean;
  readonly spot: boolean;
}

/** General purpose first, then compute- and memory-optimized. Other families have extra devices that cost money. */
const familyOrder = [/^[tm]\d/, /^[cr]\d/, /^/];

/** Variants with local disks, more bandwidth or a faster clock, such as `m5dn`. */
const costlyVariant = /^[a-z]+\d+[a-z]*[bdnz][a-z]*\./;

/** Returns the smallest suitable type of the first family that has one, ordered by memory, then CPUs, then name. */
export function chooseType(
  types: readonly InstanceTypeInfo[],
  size: RequestedSize,
  needs: TypeRequirements,
): string | undefined {
  const fitting = types.flatMap((type) => {
    const [name, cpus, mib] = [type.InstanceType, type.VCpuInfo?.DefaultVCpus ?? 0, type.MemoryInfo?.SizeInMiB ?? 0];
    if (name === undefined || cpus < size.cpus || mib * 1024 < size.memoryKib || !meets(type, needs)) return [];
    const family = familyOrder.findIndex((pattern) => pattern.test(name));
    return [{ name, cpus, mib, family, costly: Number(costlyVariant.test(name)) }];
  });
  return fitting.toSorted(
    (a, b) =>
      a.family - b.family || a.mib - b.mib || a.cpus - b.cpus || a.costly - b.costly || (a.name < b.name ? -1 : 1),
  )[0]?.name;
}

function meets(type: InstanceTypeInfo, needs: TypeRequirements): boolean {
  return (
    allows(type.SupportedBootModes, needs.bootMode === "uefi-preferred" ? undefined : needs.bootMode) &&
    allows(type.SupportedVirtualizationTypes, needs.virtualization) &&
    allows(type.SupportedRootDeviceTypes, needs.rootDevice) &&
    allows(type.SupportedUsageClasses, needs.spot ? "spot" : "on-demand") &&
    !(needs.hasEnaDriver === false && type.NetworkInfo?.EnaSupport === "required") &&
    !(needs.hibernates && type.HibernationSupported === false)
  );
}

function allows(supported: readonly string[] | undefined, needed: string | undefined): boolean {
  return supported === undefined || supported.length === 0 || needed === undefined || supported.includes(needed);
}
