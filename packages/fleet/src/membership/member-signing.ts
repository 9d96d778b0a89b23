/**
 * Signing and verification of the member list.
 *
 * The signed text is `["berth-members-1", {everything but the signature}]` as JSON with sorted keys and no whitespace,
 * so that every release and decoder produces the same bytes. A host pins the fleet key when it joins. A list under
 * another key is accepted only if a chain of signed rotations leads from the pinned key to that key. A list must also
 * have a higher number than its predecessor, so that an old list with a removed host cannot be replayed.
 */

import { canonicalJson } from "@berth/p2p/canonical-json";
import type { FleetKeyRotation, MemberDocument, MemberDocumentBody } from "@berth/p2p/member-document";
import { type FleetKey, isSignedBy, signText } from "./fleet-key.ts";

export type MemberVerdict = { readonly ok: true } | { readonly ok: false; readonly why: string };

export interface KnownFleet {
  readonly fleet: string;
  readonly pinnedKey: string;
  /** The list's number must be higher than this. @default any number is accepted */
  readonly above?: number;
}

export function signMembers(body: MemberDocumentBody, key: FleetKey): MemberDocument {
  return { ...body, signature: signText(memberText(body), key) };
}

export function signRotation(fleet: string, from: FleetKey, to: string): FleetKeyRotation {
  return { from: from.publicKey, to, signature: signText(rotationText(fleet, from.publicKey, to), from) };
}

export function verifyMembers(document: MemberDocument, known: KnownFleet): MemberVerdict {
  if (document.fleet !== known.fleet) return refuse(`it belongs to fleet ${document.fleet}, not ${known.fleet}`);
  if (document.number <= (known.above ?? -1)) {
    return refuse(`its number ${document.number} is not above ${known.above}: it is outdated or replayed`);
  }
  if (!leadsTo(document, known.pinnedKey)) {
    return refuse("its fleet key differs from this host's, and no rotation links the two");
  }
  if (!isSignedBy(memberText(document), document.signature, document.fleetKey)) {
    return refuse("it is not signed by the fleet key");
  }
  return { ok: true };
}

function leadsTo({ fleet, rotations, fleetKey }: MemberDocumentBody, pinnedKey: string): boolean {
  let key = pinnedKey;
  const begin = rotations.findIndex(({ from }) => from === key);
  for (const { from, to, signature } of begin < 0 ? [] : rotations.slice(begin)) {
    if (from !== key || !isSignedBy(rotationText(fleet, from, to), signature, from)) return false;
    key = to;
  }
  return key === fleetKey;
}

function memberText({ fleet, number, fleetKey, rotations, members, voters }: MemberDocumentBody): string {
  return canonicalJson(["berth-members-1", { fleet, number, fleetKey, rotations, members, voters }]);
}

function rotationText(fleet: string, from: string, to: string): string {
  return canonicalJson(["berth-fleet-key-rotation-1", { fleet, from, to }]);
}

function refuse(why: string): MemberVerdict {
  return { ok: false, why };
}
