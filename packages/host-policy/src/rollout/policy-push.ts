import type { HostId } from "@berth/claims";
import { lockFleetFiles } from "@berth/fleet/membership/fleet-files";
import { openFleetHome } from "@berth/fleet/membership/fleet-home";
import { type FleetKey, isSignedBy, signText } from "@berth/fleet/membership/fleet-key";
import { fleetKeyOf } from "@berth/fleet/membership/fleet-ledger";
import { canonicalJson } from "@berth/p2p/canonical-json";
import type { PolicyDocument, PolicyDocumentBody, RolloutStatus } from "@berth/p2p/pushed-policy";
import { AgentError } from "@berth/runtime/agent-error";
import { ownFiles, type PolicyContent } from "./policy-bundle.ts";
import { intactDocument, newestDocument, readDocument, storeDocument, storedNumbers } from "./policy-history.ts";

export interface Pusher {
  readonly by: string;
  readonly nowMs: number;
}

export type PolicySelector = (newest: PolicyDocument | undefined) => PolicyContent & {
  readonly first?: HostId | undefined;
  /** @default the newest policy's number plus one */
  readonly number?: number;
};

/**
 * Signs a policy and stores it locally. This host's agent distributes it, now or at its next start.
 *
 * @throws AgentError NOT_AUTHORISED without the fleet key; FLEET_ABSENT, FLEET_INVALID, STATE_FILE_LOCKED
 */
export async function pushPolicy(
  stateDir: string,
  { by, nowMs }: Pusher,
  select: PolicySelector,
): Promise<PolicyDocument> {
  const lock = await lockFleetFiles(stateDir);
  try {
    const { fleet, self, members } = openFleetHome(stateDir);
    const key = fleetKeyOf(stateDir, members);
    const newest = newestDocument(stateDir);
    const { entry, bundle, digest, first, number = (newest?.number ?? 0) + 1 } = select(newest);
    const head = { format: 1, fleet, number, ...(first === undefined ? {} : { first }) } as const;
    const at = new Date(nowMs).toISOString();
    const document = signPolicy({ ...head, entry, bundle, digest, by, at, from: self, fleetKey: key.publicKey }, key);
    storeDocument(stateDir, document);
    return document;
  } finally {
    lock.release();
  }
}

/** @throws AgentError NOT_AUTHORISED if this host cannot sign or send a policy; FLEET_ABSENT, FLEET_INVALID */
export function requirePusher(stateDir: string): void {
  const { self, members } = openFleetHome(stateDir);
  fleetKeyOf(stateDir, members);
  if (members.members.find(({ hostId }) => hostId === self)?.role !== "observer") return;
  throw new AgentError("NOT_AUTHORISED", `${self} is an observer, and no host accepts policy from an observer`, {
    remedy: "run this on a voter or member that has the fleet key (SIGNS in `berth fleet members`)",
  });
}

/** Returns the push that rolled this content back after its last use, if any. */
export function withdrawalOf(stateDir: string, { digest }: PolicyContent): PolicyDocument | undefined {
  const history = storedNumbers(stateDir).flatMap((number) => intactDocument(stateDir, number) ?? []);
  const lastUse = history.findIndex((document) => document.digest === digest);
  const successor = history[lastUse - 1];
  if (successor === undefined) return undefined;
  const isReturn = [...history.slice(lastUse), ownFiles].some((earlier) => earlier.digest === successor.digest);
  return isReturn ? successor : undefined;
}

/**
 * Returns the target of `berth policy rollback`: policy number `to`, where 0 means the hosts' own files. By default it
 * is the latest policy for all hosts that differs from the newest.
 *
 * @throws AgentError NOT_FOUND
 */
export function earlierPolicy(stateDir: string, to?: number): PolicyContent & { readonly number: number } {
  const stored = storedNumbers(stateDir);
  if (to === undefined) {
    const newest = newestDocument(stateDir);
    if (newest === undefined) throw new AgentError("NOT_FOUND", "no policy was ever pushed to this fleet");
    const documents = stored.flatMap((number) => readDocument(stateDir, number) ?? []);
    const before = documents.find(({ first, digest }) => first === undefined && digest !== newest.digest);
    return before ?? { ...ownFiles, number: 0 };
  }
  const found = to === 0 ? { ...ownFiles, number: 0 } : readDocument(stateDir, to);
  if (found !== undefined) return found;
  const known =
    stored.length === 0 ? "no earlier policy is stored here" : `stored here: ${[...stored].reverse().join(", ")}`;
  throw new AgentError(
    "NOT_FOUND",
    `there is no policy ${to} to roll back to; ${known}, and 0 for each host's own files`,
  );
}

export function signPolicy(body: PolicyDocumentBody, key: FleetKey): PolicyDocument {
  return { ...body, signature: signText(policyText(body), key) };
}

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

/** Returns the fields by which pushed policies are ordered. `mark` is the signature. */
export function versionOf(document: PolicyDocument | undefined): Pick<RolloutStatus, "newest" | "isFirst" | "mark"> {
  if (document === undefined) return { newest: 0, isFirst: false, mark: "" };
  return { newest: document.number, isFirst: document.first !== undefined, mark: document.signature };
}

/** Positive if `a` is newer. The signature breaks a tie between concurrent pushes, so that all hosts agree. */
export function compareVersions(a: ReturnType<typeof versionOf>, b: ReturnType<typeof versionOf>): number {
  if (a.newest !== b.newest) return a.newest - b.newest;
  if (a.isFirst !== b.isFirst) return a.isFirst ? -1 : 1;
  return a.mark === b.mark ? 0 : a.mark < b.mark ? -1 : 1;
}

function policyText(body: PolicyDocumentBody): string {
  return canonicalJson(["berth-policy-1", body]);
}
