/** Signing a policy for the whole fleet, on a host with the fleet key, and what makes another host believe it. */
import type { HostId } from "@berth/claims";
import { canonicalJson } from "@berth/p2p/canonical-json";
import type { PolicyDocument, PolicyDocumentBody, RolloutStatus } from "@berth/p2p/pushed-policy";
import { AgentError } from "@berth/runtime/agent-error";
import { lockFleetFiles } from "../../membership/fleet-files.ts";
import { openFleetHome } from "../../membership/fleet-home.ts";
import { type FleetKey, isSignedBy, signText } from "../../membership/fleet-key.ts";
import { fleetKeyOf } from "../../membership/fleet-ledger.ts";
import { ownFiles, type PolicyContent } from "./policy-bundle.ts";
import { intactDocument, keepDocument, keptNumbers, newestDocument, readDocument } from "./policy-history.ts";

export interface Pusher {
  readonly by: string;
  readonly nowMs: number;
}

export type PolicyWish = (newest: PolicyDocument | undefined) => PolicyContent & {
  readonly first?: HostId | undefined;
  /** @default the next one */
  readonly number?: number;
};

/**
 * Signs a policy and keeps it here; the agent beside it, or the next one to start, tells the others.
 *
 * @throws AgentError NOT_AUTHORISED without the fleet key; FLEET_ABSENT, FLEET_INVALID, STATE_FILE_LOCKED
 */
export async function pushPolicy(stateDir: string, { by, nowMs }: Pusher, wish: PolicyWish): Promise<PolicyDocument> {
  const lock = await lockFleetFiles(stateDir);
  try {
    const { fleet, self, members } = openFleetHome(stateDir);
    const key = fleetKeyOf(stateDir, members);
    const newest = newestDocument(stateDir);
    const { entry, bundle, digest, first, number = (newest?.number ?? 0) + 1 } = wish(newest);
    const head = { format: 1, fleet, number, ...(first === undefined ? {} : { first }) } as const;
    const at = new Date(nowMs).toISOString();
    const document = signPolicy({ ...head, entry, bundle, digest, by, at, from: self, fleetKey: key.publicKey }, key);
    keepDocument(stateDir, document);
    return document;
  } finally {
    lock.release();
  }
}

/** @throws AgentError NOT_AUTHORISED on a host that cannot sign a policy, or cannot send one; FLEET_ABSENT, FLEET_INVALID */
export function requirePusher(stateDir: string): void {
  const { self, members } = openFleetHome(stateDir);
  fleetKeyOf(stateDir, members);
  if (members.members.find(({ hostId }) => hostId === self)?.role !== "observer") return;
  throw new AgentError("NOT_AUTHORISED", `${self} is an observer, and no host accepts policy from an observer`, {
    remedy: "run this on a voter or member that has the fleet key (SIGNS in `berth fleet members`)",
  });
}

/** The push that withdrew this content when it was last in use, by returning to a policy from before it. */
export function withdrawalOf(stateDir: string, { digest }: PolicyContent): PolicyDocument | undefined {
  const history = keptNumbers(stateDir).flatMap((number) => intactDocument(stateDir, number) ?? []);
  const lastUse = history.findIndex((document) => document.digest === digest);
  const successor = history[lastUse - 1];
  if (successor === undefined) return undefined;
  const isReturn = [...history.slice(lastUse), ownFiles].some((earlier) => earlier.digest === successor.digest);
  return isReturn ? successor : undefined;
}

/**
 * What `berth policy rollback` goes back to: the policy of this number, 0 for the hosts' own files; without one, the policy for all
 * hosts before the newest.
 *
 * @throws AgentError NOT_FOUND
 */
export function earlierPolicy(stateDir: string, to?: number): PolicyContent & { readonly number: number } {
  const kept = keptNumbers(stateDir);
  if (to === undefined) {
    const newest = newestDocument(stateDir);
    if (newest === undefined) throw new AgentError("NOT_FOUND", "no policy was ever pushed to this fleet");
    const documents = kept.flatMap((number) => readDocument(stateDir, number) ?? []);
    const before = documents.find(({ first, digest }) => first === undefined && digest !== newest.digest);
    return before ?? { ...ownFiles, number: 0 };
  }
  const found = to === 0 ? { ...ownFiles, number: 0 } : readDocument(stateDir, to);
  if (found !== undefined) return found;
  const known =
    kept.length === 0 ? "no earlier policy is stored here" : `stored here: ${[...kept].reverse().join(", ")}`;
  throw new AgentError(
    "NOT_FOUND",
    `there is no policy ${to} to roll back to; ${known}, and 0 for each host's own files`,
  );
}

export function signPolicy(body: PolicyDocumentBody, key: FleetKey): PolicyDocument {
  return { ...body, signature: signText(policyText(body), key) };
}

/** Whether the fleet's present key signed it. */
export function isPolicyOf(
  document: PolicyDocument,
  known: { readonly fleet: string; readonly fleetKey: string },
): boolean {
  const { signature, ...body } = document;
  return (
    document.fleet === known.fleet &&
    document.fleetKey === known.fleetKey &&
    isSignedBy(policyText(body), signature, known.fleetKey)
  );
}

/** Where a host with this document stands in the order of all. */
export function placeOf(document: PolicyDocument | undefined): Pick<RolloutStatus, "newest" | "isFirst" | "mark"> {
  if (document === undefined) return { newest: 0, isFirst: false, mark: "" };
  return { newest: document.number, isFirst: document.first !== undefined, mark: document.signature };
}

/**
 * Above zero where the first is newer. Two hosts may sign one number at the same moment: then the signature decides, so that all hosts
 * come to the same policy.
 */
export function compareStandings(a: ReturnType<typeof placeOf>, b: ReturnType<typeof placeOf>): number {
  if (a.newest !== b.newest) return a.newest - b.newest;
  if (a.isFirst !== b.isFirst) return a.isFirst ? -1 : 1;
  return a.mark === b.mark ? 0 : a.mark < b.mark ? -1 : 1;
}

function policyText(body: PolicyDocumentBody): string {
  return canonicalJson(["berth-policy-1", body]);
}
