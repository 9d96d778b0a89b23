/** Reserved names of the domains with which `berth doctor` tests libvirt. Observations omit them. */
export const doctorDomains = { hook: "berth-doctor-hook", socket: "berth-doctor-socket" } as const;

/** Message with which Berth's libvirt hook refuses to start `doctorDomains.hook`. */
export const hookProof = "this domain only tests the hook, and never starts";

export function isDoctorDomain(name: string): boolean {
  return name === doctorDomains.hook || name === doctorDomains.socket;
}
