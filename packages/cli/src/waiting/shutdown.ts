import type { AgentClient } from "@berth/agent/api/client";
import type { ShutdownItem } from "@berth/agent/status/items/status-items";
import { shutdownOperation } from "@berth/agent/status/views/operations";
import type { Session } from "../core/session.ts";
import { asSentence, progressOf } from "./operation-progress.ts";
import { type Progress, waitUntil } from "./wait.ts";

/** An agent with many stopping guests can be slow or restart. The limit is short, as the host may be on a battery. */
export const agentAwayMs = 20_000;

/** Shows progress until this host may power off, which the agent limits in time. Undefined if it was canceled. */
export async function awaitShutdown(
  client: AgentClient,
  session: Session,
  isSending = async () => false,
  timeoutSeconds = Number.POSITIVE_INFINITY,
): Promise<ShutdownItem | undefined> {
  let shutdown: ShutdownItem | undefined;
  const poll = async (): Promise<Progress> => {
    const { items, asSeenBy } = await client.status();
    shutdown = items[0]?.shutdown;
    const sendsMemory = await isSending();
    if (shutdown === undefined) return { done: true };
    const operation = shutdownOperation(shutdown, asSeenBy, sendsMemory);
    return progressOf(operation, { left: asSentence(operation) });
  };
  await waitUntil({ poll, timeoutSeconds, what: "the shutdown", awayMs: agentAwayMs }, session);
  return shutdown;
}
