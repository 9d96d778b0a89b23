/** Reserved names of the transient domains with which `berth doctor` tests libvirt. They are no guests, so nothing observes them. */
export const doctorDomains = { hook: "berth-doctor-hook", socket: "berth-doctor-socket" } as const;

/** Berth's hook refuses the first with these words. */
export const hookProof = "this domain only tests the hook, and never starts";

export function isDoctorDomain(name: string): boolean {
  return name === doctorDomains.hook || name === doctorDomains.socket;
}
