/**
 * The string form of a join token, which encodes the fleet, inviter, addresses and secret.
 *
 * The joining host sends the secret only after Noise has authenticated the inviter's peer ID and the fleet key has
 * matched the hash in the token, so an impostor learns nothing. The checksum distinguishes a truncated or mistyped
 * token from a refused one.
 */
import { createHash } from "node:crypto";
import { firstAddressError } from "@berth/p2p/discovery/addresses";
import { publicKeyOfPeer } from "@berth/p2p/identity/host-key";
import { addressesSchema, plainName } from "@berth/p2p/schemas/fleet-schema";
import { AgentError } from "@berth/runtime/agent-error";
import { z } from "zod";

export interface JoinToken {
  readonly fleet: string;
  /** Hexadecimal sha-256 of the fleet's public key. */
  readonly fleetKeyHash: string;
  readonly inviter: string;
  readonly addresses: readonly string[];
  /** 32 random bytes, base64url. */
  readonly secret: string;
  /** Expiry time in milliseconds since 1970. */
  readonly expiresMs: number;
}

const prefix = "berth1-";
/** Longer than any token with 16 addresses. */
const charsMax = 8_192;

const schema = z.tuple([
  z.string().regex(plainName),
  z.string().regex(/^[0-9a-f]{64}$/),
  z
    .string()
    .min(1)
    .max(128)
    .refine((peerId) => publicKeyOfPeer(peerId) !== undefined),
  addressesSchema,
  z.string().length(43),
  z.number().int().nonnegative(),
]);

export function formatToken(token: JoinToken): string {
  const { fleet, fleetKeyHash, inviter, addresses, secret, expiresMs } = token;
  const body = Buffer.from(JSON.stringify([fleet, fleetKeyHash, inviter, addresses, secret, expiresMs]));
  return `${prefix}${Buffer.concat([body, checksumOf(body)]).toString("base64url")}`;
}

/** @throws AgentError TOKEN_REFUSED if the token is truncated or malformed */
export function parseToken(text: string): JoinToken {
  const candidates = candidatesOf(text);
  if (candidates.length === 0) throw refused("this is not a join token");
  const body = candidates.map(verifiedBody).find((found) => found !== undefined);
  if (body === undefined) throw refused("the token is truncated or corrupted");
  const parsed = schema.safeParse(readJson(body));
  if (!parsed.success) throw refused("the token was created by another release of Berth");
  const [fleet, fleetKeyHash, inviter, addresses, secret, expiresMs] = parsed.data;
  const fault = firstAddressError(addresses);
  if (fault !== undefined) throw refused(`the token has no usable address: ${fault}`);
  return { fleet, fleetKeyHash, inviter, addresses, secret, expiresMs };
}

/** Mail and chat programs quote a token, wrap it or turn its hyphens into dashes. The checksum picks the candidate. */
function candidatesOf(text: string): string[] {
  const plain = text
    .slice(0, 2 * charsMax)
    .replace(/[\u2010-\u2015\u2212]/g, "-")
    .replace(/[\u00ad\u200b-\u200d\u2060\ufeff]/g, "");
  const at = plain.toLowerCase().indexOf(prefix);
  if (at < 0) return [];
  const rest = plain.slice(at + prefix.length);
  return [/^[\w-]*/.exec(rest)?.[0] ?? "", rest.replace(/[^\w-]+/g, "")].filter(
    (payload) => payload.length <= charsMax,
  );
}

function verifiedBody(payload: string): Buffer | undefined {
  const bytes = Buffer.from(payload, "base64url");
  const body = bytes.subarray(0, -8);
  return bytes.length > 8 && checksumOf(body).equals(bytes.subarray(-8)) ? body : undefined;
}

/** Plain SHA-256 suffices for 256 random bits. */
export function secretHash(secret: string): string {
  return createHash("sha256").update(secret).digest("hex");
}

export function tokenId(secret: string): string {
  return secretHash(secret).slice(0, 10);
}

function checksumOf(body: Uint8Array): Buffer {
  return createHash("sha256").update("berth-token-1").update(body).digest().subarray(0, 8);
}

function readJson(body: Buffer): unknown {
  try {
    return JSON.parse(body.toString());
  } catch {
    return undefined;
  }
}

function refused(message: string): AgentError {
  return new AgentError("TOKEN_REFUSED", message, { remedy: "create a new one with `berth token create`" });
}
