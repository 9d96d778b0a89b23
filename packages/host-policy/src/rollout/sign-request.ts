import { appendAuditAsync } from "@berth/fleet/membership/audit-trail";
import type { MemberDocument } from "@berth/p2p/member-document";
import type { PolicyDocument } from "@berth/p2p/pushed-policy";
import { bundleCharsMax } from "@berth/p2p/schemas/policy-schema";
import { closestWord } from "@berth/policy/closest-word";
import { AgentError } from "@berth/runtime/agent-error";
import { z } from "zod";
import { pushPolicy } from "./policy-push.ts";

/** A policy that is to be signed. Members send it to a signer, so the field names are fixed. */
export const signRequestSchema = z.object({
  version: z.literal(1),
  act: z.string().min(1).max(64),
  operator: z.string().min(1).max(256),
  entry: z.string().min(1).max(1_024).nullable(),
  bundle: z.string().max(bundleCharsMax),
  digest: z.string().regex(/^[0-9a-f]{64}$/),
  first: z.string().min(1).max(128).optional(),
  /** Keeps the number of the canary policy, and gives it to all hosts. */
  rest: z.boolean().optional(),
  /** The signature of the policy that must still be the newest; empty if there must be none. @default any will do */
  after: z.string().max(88).optional(),
});

export type SignRequest = z.infer<typeof signRequestSchema>;

/** No host would try a policy whose trial host runs no guests. @throws AgentError NOT_FOUND */
export function requireTrialHost(host: string | undefined, { fleet, members }: MemberDocument): void {
  const guestHosts = members.flatMap(({ hostId, hypervisor, role }) =>
    hypervisor && role !== "observer" ? hostId : [],
  );
  if (host === undefined || guestHosts.includes(host)) return;
  const near = closestWord(host, guestHosts);
  const hint = near === undefined ? {} : { remedy: `Did you mean ${near}?` };
  throw new AgentError("NOT_FOUND", `fleet ${fleet} has no host "${host}" that runs guests`, hint);
}

/** Signs and audits. @throws AgentError REFUSED if another policy was pushed in the meantime */
export async function signRequested(
  stateDir: string,
  request: SignRequest,
  nowMs: number,
  forHost?: string,
): Promise<PolicyDocument> {
  const { act, operator, after, rest, digest } = request;
  const by = forHost === undefined ? operator : `${operator}@${forHost}`.slice(-256);
  const document = await pushPolicy(stateDir, { by, nowMs }, (newest) => {
    if (
      (after ?? newest?.signature ?? "") === (newest?.signature ?? "") &&
      (rest !== true || newest?.digest === digest)
    )
      return { ...request, ...(rest && newest && { number: newest.number }) };
    throw new AgentError("REFUSED", `policy ${newest?.number} was pushed in the meantime: nothing was done`, {
      remedy: "Check `berth policy log`, and repeat the command if it still applies.",
    });
  });
  const reason = `digest ${digest.slice(0, 16)}${forHost === undefined ? "" : `, requested on ${forHost}`}`;
  await appendAuditAsync(stateDir, { at: document.at, operator, act: `${act} ${document.number}`, reason });
  return document;
}
