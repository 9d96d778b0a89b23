import type { PolicyContent } from "@berth/host-policy/rollout/policy-bundle";
import { storedNumbers } from "@berth/host-policy/rollout/policy-history";
import type { PolicyDocument } from "@berth/p2p/pushed-policy";
import { smallBundleCharsMax } from "@berth/p2p/schemas/policy-schema";
import { AgentError } from "@berth/runtime/agent-error";
import type { RolloutSnapshot } from "../../status/agent-snapshot.ts";

/** Returns why this host may lack the newest policy. Extending an outdated one would drop a peer's later push. */
export function whyOutdated(stateDir: string, { rollout, peers, self }: RolloutSnapshot): string | undefined {
  const others = peers.filter(({ member }) => member.hostId !== self && member.role !== "observer");
  const reachable = others.filter(({ state }) => state === "up");
  if (reachable.length * 2 < others.length - 1 || (others.length > 1 && reachable.length === 0))
    return "most hosts are unreachable, and may have a newer policy";
  const [own = 0] = storedNumbers(stateDir);
  const ahead = reachable.find(({ member }) => (rollout?.hosts.get(member.hostId)?.newest ?? 0) > own);
  return ahead && `${ahead.member.hostId} has a newer policy`;
}

/** An edit of a canary policy would give that policy to every host. */
export function refuseCanary(newest: PolicyDocument | undefined): void {
  if (newest?.first !== undefined)
    throw new AgentError("REFUSED", `policy ${newest.number} is still a canary on ${newest.first}`, {
      remedy: "Run `berth policy push --rest` or `berth policy rollback` first.",
    });
}

/**
 * @param signer the host that would sign for this one
 * @throws AgentError OPERATION_FAILED if the policy is too large to reach the signer
 */
export function requireDeliverable({ bundle }: PolicyContent, signer: string | undefined): void {
  if (signer === undefined || bundle.length <= smallBundleCharsMax) return;
  const size = `the policy has ${Math.ceil(bundle.length / 1_000)} kB compressed`;
  throw new AgentError(
    "OPERATION_FAILED",
    `${size}, and another host signs at most ${smallBundleCharsMax / 1_000} kB`,
    {
      remedy: `Run the command on ${signer}.`,
    },
  );
}
