import type { AgentClient } from "@berth/agent/api/client";

/** The adverts of a host's guests follow its own advert. */
const gossipSeconds = 5;
/** A peer that has not reported after this long is unreachable, and no longer merely unheard. */
const reconnectSeconds = 30;

/** A restarted agent responds before it knows the fleet. Until then, a guest that it does not list may still run. */
export async function whyNotCaughtUp(client: Pick<AgentClient, "status">): Promise<string | undefined> {
  const [status] = (await client.status()).items;
  const left = "the agent has restarted, and does not know the fleet's state yet";
  if (status === undefined || status.up_seconds < gossipSeconds) return left;
  if (status.hypervisor_host && status.hypervisor.age_seconds === null) return left;
  const hasHeardAll = status.hosts.every(({ state, draining }) => state === "up" && draining !== null);
  const hasLease = status.lease.held || !status.hypervisor_host;
  return (hasHeardAll && hasLease) || status.up_seconds >= reconnectSeconds ? undefined : left;
}
