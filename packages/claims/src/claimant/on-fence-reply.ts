import type { FenceReply } from "../messages.ts";
import type { Now } from "../time.ts";
import { accept } from "./accept-phase.ts";
import type { Claiming } from "./claiming.ts";
import type { FenceStand } from "./fences.ts";

/**
 * Handles the result of a FENCE round (protocol, step 7). The proposals that wait for it proceed if the owner is
 * fenced, and back off if it is alive.
 */
export function onFenceStand(claimant: Claiming, reply: FenceReply, stand: FenceStand, now: Now): void {
  if (stand.kind === "open") return;
  for (const attempt of [...claimant.attempts.values()]) {
    for (const t of [...attempt.tries.values()]) {
      const owner = t.best?.value;
      if (t.phase !== "fencing" || owner?.owner !== reply.host || owner.inc !== reply.inc) continue;
      if (stand.kind === "fenced") accept(claimant, attempt, t, now);
      else claimant.finish(attempt, t, { kind: "elsewhere", value: owner, retryAtMs: stand.retryAtMs });
    }
  }
}
