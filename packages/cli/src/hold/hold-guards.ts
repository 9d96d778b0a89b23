/** Commands of several steps look for a hold before the first of them; the agent refuses each single step. */
import type { AgentClient } from "@berth/agent/api/client";
import { refuseHeld } from "@berth/agent/fleet/holds";
import { type FleetHosts, hostNamed } from "../operator-guards.ts";

/** @param subjects such as `host/h2`; the fleet's hold always counts. @default any hold. @throws AgentError REFUSED */
export async function refuseWhileHeld(client: AgentClient, subjects?: readonly string[]): Promise<void> {
  const { holds = [] } = (await client.status()).items[0] ?? {};
  const hold = holds.find(({ subject }) => subject === "fleet" || (subjects?.includes(subject) ?? true));
  refuseHeld(hold && { subject: hold.subject, remainingMs: Date.parse(hold.until) - Date.now() });
}

/** It crashed in a hold and is back: heard, without a lease, and with no claim of its present incarnation. The hold may have been ended since. */
export async function awaitsFormerSelf(host: string, client: AgentClient, fleet: FleetHosts): Promise<boolean> {
  const { state, leased, incarnation } = hostNamed(host, fleet);
  if (state !== "up" || leased !== false || (await client.status()).items[0]?.holds === undefined) return false;
  const { items } = await client.list("claims");
  return items.every((claim) => claim.owner !== host || claim.incarnation < (incarnation ?? 0));
}
