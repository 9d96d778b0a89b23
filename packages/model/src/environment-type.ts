/** Guest types of `environment_type`: each names a hypervisor. */
export const guestTypes = ["xen", "kvm", "esx", "vbox", "test", "zone", "ec2", "eucalyptus"] as const;
/** Guest types whose guests are instances in a cloud. */
export const cloudTypes = ["ec2", "eucalyptus"] as const;
/** Guest types whose guests run on no host that has an agent: one host of the fleet manages them. */
export const managedTypes = ["esx", ...cloudTypes] as const;
/** Network types of `environment_type`. `zone_net` is our extension. */
export const networkTypes = ["xen_net", "kvm_net", "esx_net", "test_net", "zone_net"] as const;

export type GuestType = (typeof guestTypes)[number];
export type NetworkType = (typeof networkTypes)[number];
export type CloudType = (typeof cloudTypes)[number];

/** States that a promise may ask for, CFEngine's spelling. */
export const environmentStates = ["create", "delete", "running", "suspended", "down"] as const;
export type EnvironmentState = (typeof environmentStates)[number];

/** Whether a type names a guest's hypervisor; narrows the type. */
export function isGuestType(type: string): type is GuestType {
  return (guestTypes as readonly string[]).includes(type);
}

/** Whether the guests of a type live in a cloud; narrows the type. */
export function isCloudType(type: string): type is CloudType {
  return (cloudTypes as readonly string[]).includes(type);
}

/** Whether the guests of a type are managed, and run on none of the fleet's hosts; narrows the type. */
export function isManagedType(type: string): type is (typeof managedTypes)[number] {
  return (managedTypes as readonly string[]).includes(type);
}

/** Whether a type names a virtual network's hypervisor; narrows the type. */
export function isNetworkType(type: string): type is NetworkType {
  return (networkTypes as readonly string[]).includes(type);
}

/** The guest type whose hypervisor connection serves this type: `kvm_net` is served by `kvm`. */
export function hypervisorOf(type: GuestType | NetworkType): GuestType {
  return isGuestType(type) ? type : (type.slice(0, -"_net".length) as GuestType);
}
