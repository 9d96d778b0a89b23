/** A guest on each host that no policy names. Whatever harms it is the fault's doing, or the machine's, and not Berth's. */
import type { FleetHost } from "../support/fleet/fleet-host.ts";
import { uuidOf } from "../support/fleet/fleet-policy.ts";
import { tickingGuestXml } from "../support/fleet/ticking-guest.ts";

export function controlOf(host: string): string {
  return `ctl-${host}`;
}

/** The control guest comes first, like one that libvirt starts at boot. */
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
