import { fleetPresence } from "../core/fleet-presence.ts";

/** Returns no tag outside a fleet, or for a user who cannot read its files. The first start then awaits every host. */
export async function creationTags(guest: string, stateDir: string): Promise<readonly string[]> {
  if (fleetPresence(stateDir) !== "there") return [];
  const { tagForNewGuest } = await import("@berth/host-policy/current-creation-tag");
  try {
    return [tagForNewGuest(guest, stateDir)];
  } catch {
    return [];
  }
}
