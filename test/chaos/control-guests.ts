/** No policy names a control guest, so an outage that also affects it is due to the fault or the machine. */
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
