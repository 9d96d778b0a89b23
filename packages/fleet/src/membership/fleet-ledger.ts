import type { MemberDocument, MemberDocumentBody } from "@berth/p2p/member-document";
import { AgentError } from "@berth/runtime/agent-error";
import { lockFleetFiles } from "./fleet-files.ts";
import { openFleetHome, saveMembers } from "./fleet-home.ts";
import { type FleetKey, loadFleetKey, prepareNextFleetKey } from "./fleet-key.ts";
import type { MemberChange } from "./member-changes.ts";
import { signMembers, signRotation } from "./member-signing.ts";
import { readTokens, type TokenRecord, writeTokens } from "./token-store.ts";

export type LedgerOutcome =
  | { readonly kind: "changed"; readonly document: MemberDocument }
  | { readonly kind: "same"; readonly document: MemberDocument }
  | { readonly kind: "refused"; readonly why: string };

/** A member change together with updated tokens, which the same lock protects. */
export interface TokenChange {
  readonly tokens: readonly TokenRecord[];
  readonly change: MemberChange;
}

/**
 * Applies a change and signs the next member list, on a host with the fleet key. A file lock serializes changes by the
 * agent and by commands. Tokens are written before the list, so after a crash in between the token is spent and only
 * the same host can use it again.
 *
 * @throws AgentError NOT_AUTHORISED without the fleet key; FLEET_ABSENT, FLEET_INVALID, STATE_FILE_LOCKED
 */
export async function changeMembers(
  stateDir: string,
  nowMs: number,
  change: (body: MemberDocumentBody, tokens: readonly TokenRecord[]) => MemberChange | TokenChange,
): Promise<LedgerOutcome> {
  const lock = await lockFleetFiles(stateDir);
  try {
    const { members } = openFleetHome(stateDir);
    const key = fleetKeyOf(stateDir, members);
    const { signature: _, ...body } = members;
    const before = readTokens(stateDir);
    const result = change(body, before);
    const { tokens, change: requested } = "kind" in result ? { tokens: before, change: result } : result;
    if (requested.kind === "refused") return requested;
    if (tokens !== before) writeTokens(stateDir, tokens, nowMs);
    if (requested.kind === "same") return { kind: "same", document: members };
    return { kind: "changed", document: saveMembers(stateDir, signMembers(requested.body, key)) };
  } finally {
    lock.release();
  }
}

/** The old key signs the new one. Tokens carry the old key's hash and are revoked. @throws as `changeMembers` does */
export async function rotateFleetKey(stateDir: string, nowMs: number): Promise<MemberDocument> {
  const lock = await lockFleetFiles(stateDir);
  try {
    const { members } = openFleetHome(stateDir);
    const key = fleetKeyOf(stateDir, members);
    const next = prepareNextFleetKey(stateDir);
    const revoked = readTokens(stateDir).map((token) => ({ ...token, revokedMs: token.revokedMs ?? nowMs }));
    writeTokens(stateDir, revoked, nowMs);
    const { signature: _, ...body } = members;
    const rotations = [...body.rotations, signRotation(body.fleet, key, next.publicKey)];
    const document = signMembers({ ...body, number: body.number + 1, fleetKey: next.publicKey, rotations }, next);
    saveMembers(stateDir, document);
    next.install();
    return document;
  } finally {
    lock.release();
  }
}

/** @throws AgentError NOT_AUTHORISED, FLEET_INVALID unless this host has the key that signed the member list */
export function fleetKeyOf(stateDir: string, members: MemberDocument): FleetKey {
  const key = loadFleetKey(stateDir);
  if (key === undefined) {
    throw new AgentError("NOT_AUTHORISED", "this host does not have the fleet key, so it cannot sign for the fleet", {
      condition: "FLEET_KEY_ABSENT",
      remedy:
        "run this on a host with the fleet key (SIGNS in `berth fleet members`), or import a copy with `berth fleet key import FILE`",
    });
  }
  if (key.publicKey === members.fleetKey) return key;
  throw new AgentError(
    "FLEET_INVALID",
    "this host's fleet key did not sign the member list: the key was rotated on another host",
    {
      remedy:
        "copy the current key: run `berth fleet key export FILE` where it was rotated, then `berth fleet key import FILE` here",
    },
  );
}
