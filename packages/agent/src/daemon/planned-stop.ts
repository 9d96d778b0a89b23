import { existsSync, rmSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { usualShutdownMs } from "@berth/claims";
import { settledWithin } from "@berth/runtime/process/settled-within";
import type { Services } from "./services.ts";

/** Bounds of the wait for the voters, which otherwise lasts one lease period. Renewals continue meanwhile. */
const waitMs = { min: 3_000, max: 8_000 };
const pollMs = 20;

/** Marks that the guests stop with the agent, as at host shutdown. A long lease would only delay their failover. */
function finalStopPath(runDir: string): string {
  return join(runDir, "final-stop");
}

export function isFinalStop({ agent, ownership }: Services): boolean {
  return existsSync(finalStopPath(agent.runDir)) || ownership.standing().shutdown?.isPoweringOff === true;
}

export function forgetFinalStop(runDir: string): void {
  rmSync(finalStopPath(runDir), { force: true });
}

/** Requests the long leases that keep guests running without this agent. The wait for them is bounded. */
export async function prepareRestart(services: Services): Promise<void> {
  const { protocol, ownership, store } = services;
  const powersOff = ownership.standing().shutdown?.isPoweringOff === true;
  const forMs = Math.round(graceMs(services, powersOff));
  if (forMs === 0) return;
  protocol.handle({ kind: "operator", command: { kind: "restarting", forMs, powersOff, stamp: Date.now() } });
  const untilMs = performance.now() + Math.min(waitMs.max, Math.max(waitMs.min, protocol.config.profile.fenceMs));
  while (ownership.standing().preparesRestart && !protocol.ended && performance.now() < untilMs) await delay(pollMs);
  // The dead-man's new deadline and the last replies are sent only after the preceding writes are durable.
  await settledWithin(waitMs.min, store.put([]));
  await delay(0);
}

function graceMs({ agent, config, policy }: Services, powersOff: boolean): number {
  if (powersOff) {
    // This grace is for the guests of the hosts that stay up.
    const statedMs = [...policy.guests.values()].flatMap(({ shutdownMs }) => shutdownMs ?? []);
    const longestMs = Math.max(config.shutdownTimeoutMs ?? usualShutdownMs, ...statedMs);
    return agent.shutdownGraceSeconds && agent.shutdownGraceSeconds * 1_000 + longestMs;
  }
  return existsSync(finalStopPath(agent.runDir)) ? 0 : agent.restartGraceSeconds * 1_000;
}
