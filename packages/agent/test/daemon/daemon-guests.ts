import type { GuestLine } from "../policy/fleet-policy.ts";

/** A guest that every host can define from its promise. */
export function builtGuest(name: string, extra: Partial<GuestLine> = {}): GuestLine {
  const resources = { env_cpus: "1", env_memory: "65536" };
  return { name, type: "kvm", state: "create", resources, ...extra };
}

/** A guest that policy only promises to run; its definition must already exist on a host. */
export function predefinedGuest(name: string, extra: Partial<GuestLine> = {}): GuestLine {
  return { name, type: "kvm", state: "running", ...extra };
}
