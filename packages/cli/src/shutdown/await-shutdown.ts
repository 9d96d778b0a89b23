import type { AgentClient } from "@berth/agent/api/client";
import type { ShutdownItem } from "@berth/agent/status/items/status-items";
import { abbreviateList } from "../core/confirm.ts";
import type { Session } from "../core/session.ts";
import { type Progress, waitUntil } from "../core/wait-until.ts";

/** An agent on a host with many stopping guests can be slow to respond, and one that has crashed is restarted. */
export const agentAwayMs = 20_000;

/** Shows progress until this host may power off, which the agent limits in time. Undefined if it was canceled. */
export async function awaitShutdown(
  client: AgentClient,
  session: Session,
  isSending = async () => false,
  timeoutSeconds = Number.POSITIVE_INFINITY,
): Promise<ShutdownItem | undefined> {
  let shutdown: ShutdownItem | undefined;
  let respondedMs = performance.now();
  const poll = async (): Promise<Progress> => {
    try {
      shutdown = (await client.status()).items[0]?.shutdown;
    } catch (error) {
      if (performance.now() > respondedMs + agentAwayMs) throw error;
      return { done: false, left: "The agent does not respond." };
    }
    respondedMs = performance.now();
    const sends = await isSending();
    if (shutdown === undefined || (shutdown.complete && !sends)) return { done: true };
    const awaited = [...shutdown.guests, ...shutdown.hosts.map((host) => `host ${host}`)];
    return { done: false, left: `Waiting for ${abbreviateList(awaited) || "the hypervisor"}.` };
  };
  // The poll has its own, shorter limit, because the host may be running on a battery.
  await waitUntil({ poll, timeoutSeconds, what: "the shutdown", busyMs: 0 }, session);
  return shutdown;
}
