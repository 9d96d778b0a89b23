import { redact } from "@berth/model";
import type { AgentSnapshot } from "../agent-snapshot.ts";

/** Lists what keeps this host from taking guests. A witness is ready without a hypervisor, dead-man, lease or policy. */
export function whyNotReady(snapshot: AgentSnapshot): string[] {
  const { claims, hypervisorProblem, deadMan, policy, members, self } = snapshot;
  const missing: string[] = [];
  if (members.members.find(({ hostId }) => hostId === self)?.hypervisor !== false) {
    if (hypervisorProblem !== undefined) missing.push(`hypervisor: ${redact(hypervisorProblem)}`);
    if (deadMan.sign !== "alive") missing.push(`dead-man: ${deadMan.sign}`);
    if (claims.leaseRemainingMs <= 0)
      missing.push(`lease: none, ${claims.votersHeard} of ${claims.votersNeeded} voters`);
    if (policy.generation === 0) missing.push("policy: none in force");
  }
  return missing;
}
