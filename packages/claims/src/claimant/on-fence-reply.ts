import type { Now } from "../base/time.ts";
import type { FenceReply } from "../formats/messages.ts";
import { acceptAfterReset } from "./accept-phase.ts";
import type { Claiming } from "./claiming.ts";
import type { FenceStatus } from "./fences.ts";

const unfenced = "the previous incarnation of this host is not fenced yet";

/** Proposals that wait for a FENCE proceed if the owner is fenced, and back off if it is alive (protocol, step 7). */
export function onFenceStatus(claimant: Claiming, reply: FenceReply, status: FenceStatus, now: Now): void {
  if (status.kind === "open") return;
  for (const attempt of [...claimant.attempts.values()]) {
    for (const proposal of [...attempt.proposals.values()]) {
      const owner = proposal.best?.value;
      if (proposal.phase !== "fencing" || owner?.owner !== reply.host || owner.inc !== reply.inc) continue;
      if (status.kind === "fenced") acceptAfterReset(claimant, attempt, proposal, now);
      else if (proposal.intent.kind === "release" || proposal.intent.kind === "refresh")
        claimant.finish(attempt, proposal, { kind: "failed", retryAtMs: status.retryAtMs, reason: unfenced });
      else claimant.finish(attempt, proposal, { kind: "elsewhere", value: owner, retryAtMs: status.retryAtMs });
    }
  }
}
