import { fleetPresence } from "../core/fleet-presence.ts";

/** Returns no tag outside a fleet, or for a user who cannot read its files. The first start then awaits every host. */
export async function creationTags(guest: string, stateDir: string): Promise<readonly string[]> {
  if (fleetPresence(stateDir) !== "there") return [];
  const { openFleetHome } = await import("@berth/agent/membership/fleet-home");
  const { creationTag } = await import("@berth/agent/policy/creation-tag");
  try {
    return [creationTag(guest, openFleetHome(stateDir).members)];
  } catch {
    return [];
  }
}
