/** Values of `environment_type` for guests. Each value names a hypervisor. */
export const guestTypes = ["xen", "kvm", "esx", "vbox", "test", "zone", "ec2", "eucalyptus"] as const;
export const cloudTypes = ["ec2", "eucalyptus"] as const;
/** Guest types that run outside the fleet's hosts. One host of the fleet manages each such guest remotely. */
export const managedTypes = ["esx", ...cloudTypes] as const;
/** Values of `environment_type` for networks. `zone_net` is a Berth extension. */
export const networkTypes = ["xen_net", "kvm_net", "esx_net", "test_net", "zone_net"] as const;

export type GuestType = (typeof guestTypes)[number];
export type NetworkType = (typeof networkTypes)[number];
export type CloudType = (typeof cloudTypes)[number];

export const environmentStates = ["create", "delete", "running", "suspended", "down"] as const;
export type EnvironmentState = (typeof environmentStates)[number];

export function isGuestType(type: string): type is GuestType {
  return (guestTypes as readonly string[]).includes(type);
}

export function isCloudType(type: string): type is CloudType {
  return (cloudTypes as readonly string[]).includes(type);
}

export function isManagedType(type: string): type is (typeof managedTypes)[number] {
  return (managedTypes as readonly string[]).includes(type);
}

export function isNetworkType(type: string): type is NetworkType {
  return (networkTypes as readonly string[]).includes(type);
}

/** Returns the guest type whose hypervisor connection serves `type`, such as `kvm` for `kvm_net`. */
export function hypervisorOf(type: GuestType | NetworkType): GuestType {
  return isGuestType(type) ? type : (type.slice(0, -"_net".length) as GuestType);
}
