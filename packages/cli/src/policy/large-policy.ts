import type { PolicyContent } from "@berth/agent/policy/rollout/policy-bundle";
import { newestDocument } from "@berth/agent/policy/rollout/policy-history";
import { smallBundleCharsMax } from "@berth/p2p/schemas/policy-schema";
import { AgentError } from "@berth/runtime/agent-error";
import { connect } from "../core/agent-session.ts";
import type { Session } from "../core/session.ts";
import { type FleetOptions, stateDirOf } from "../membership/fleet-options.ts";

/**
 * @param signer the host that would sign for this one
 * @throws AgentError OPERATION_FAILED if the policy is too large to reach the signer or a host of an earlier release
 */
export async function requireDeliverable(
  content: PolicyContent,
  signer: string | undefined,
  options: FleetOptions,
  session: Session,
): Promise<void> {
  if (!isLarge(content)) return;
  const size = `the policy has ${Math.ceil(content.bundle.length / 1_000)} kB compressed`;
  const limit = `${smallBundleCharsMax / 1_000} kB`;
  if (signer !== undefined)
    throw new AgentError("OPERATION_FAILED", `${size}, and another host signs at most ${limit}`, {
      remedy: `Run the command on ${signer}.`,
    });
  if (isLarge(newestDocument(await stateDirOf(options, session)))) return;
  const { peers, self } = await (await connect(options, session)).snapshot();
  const doubtful = peers
    .filter(
      ({ member, features }) =>
        member.hostId !== self && member.role !== "observer" && !features.includes("policy-parts"),
    )
    .map(({ member }) => member.hostId);
  if (doubtful.length > 0)
    throw new AgentError("OPERATION_FAILED", `${size}, and ${doubtful.join(", ")} may accept only ${limit}`, {
      remedy: "For the first policy of this size, every host must be upgraded and reachable.",
    });
}

function isLarge(content: PolicyContent | undefined): boolean {
  return (content?.bundle.length ?? 0) > smallBundleCharsMax;
}
