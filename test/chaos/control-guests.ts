/**
 * Returns the name of a host's control guest, which no policy names. An outage that also affects the control guest was
 * caused by the fault or the machine rather than by Berth.
 */
import type { FleetHost } from "../support/fleet/fleet-host.ts";
import { uuidOf } from "../support/fleet/fleet-policy.ts";
import { tickingGuestXml } from "../support/fleet/ticking-guest.ts";

export function controlOf(host: string): string {
  return `ctl-${host}`;
}

/** Boots a host. The control guest starts before Berth, like a guest that libvirt autostarts. */
export async function boot(host: FleetHost): Promise<void> {
  await host.powerOn();
  await startControl(host);
  await host.start("dead-man");
  await host.start("agent");
}

export function startControl(host: FleetHost): Promise<void> {
  const name = controlOf(host.name);
  return host.createByHand(tickingGuestXml({ name, uuid: uuidOf(name) }));
}
