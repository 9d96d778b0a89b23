/** Tokens are stored as hashes and changed under the fleet lock, so only one host can use each. */
import { randomBytes } from "node:crypto";
import type { MemberRole } from "@berth/p2p/peer-network";
import { plainName } from "@berth/p2p/schemas/fleet-schema";
import { AgentError } from "@berth/runtime/agent-error";
import { z } from "zod";
import { fleetPaths, lockFleetFiles, readJson, writeJson } from "./fleet-files.ts";
import { encodeRoleRefusal } from "./role-refusal.ts";
import { secretHash, tokenId } from "./token-text.ts";

/** The stored record of a token. Times are milliseconds since 1970. */
export interface TokenRecord {
  readonly id: string;
  readonly hash: string;
  readonly createdMs: number;
  readonly expiresMs: number;
  readonly role: MemberRole;
  /** The only host that may use the token. It may replace its member entry, as after losing its disk or key. */
  readonly forHost?: string;
  readonly used?: { readonly host: string; readonly peerId: string; readonly atMs: number };
  readonly revokedMs?: number;
}

export type TokenState = "open" | "used" | "revoked" | "expired";

const schema: z.ZodType<readonly TokenRecord[]> = z.array(
  z.strictObject({
    id: z.string().max(16),
    hash: z.string().length(64),
    createdMs: z.number(),
    expiresMs: z.number(),
    role: z.enum(["voter", "member", "observer"]),
    forHost: z.string().regex(plainName).exactOptional(),
    used: z.strictObject({ host: z.string(), peerId: z.string(), atMs: z.number() }).exactOptional(),
    revokedMs: z.number().exactOptional(),
  }),
);

const retentionMs = 7 * 24 * 3_600_000;
/** Limit on open tokens; only a runaway script reaches it. */
const openMax = 256;

/** @throws AgentError FLEET_INVALID */
export function readTokens(stateDir: string): readonly TokenRecord[] {
  return readJson(fleetPaths(stateDir).tokens, schema) ?? [];
}

export function tokenState(token: TokenRecord, nowMs: number): TokenState {
  if (token.revokedMs !== undefined) return "revoked";
  if (token.used !== undefined) return "used";
  return token.expiresMs <= nowMs ? "expired" : "open";
}

/** Whether a token is open, or was used so recently that its host may retry. */
export function isJoinExpected(tokens: readonly TokenRecord[], nowMs: number): boolean {
  return tokens.some(
    (token) => token.revokedMs === undefined && token.expiresMs > nowMs && !isPastRetryWindow(token, nowMs),
  );
}

/** How long the join listener waits for a host that used a token to retry, in case the response was lost. */
const retryWindowMs = 120_000;

function isPastRetryWindow({ used }: TokenRecord, nowMs: number): boolean {
  return used !== undefined && nowMs - used.atMs > retryWindowMs;
}

/** The returned secret is not stored. @throws AgentError OPERATION_INVALID if too many tokens are open */
export async function createToken(
  stateDir: string,
  init: {
    readonly ttlMs: number;
    readonly role: MemberRole;
    readonly forHost?: string | undefined;
    readonly nowMs: number;
  },
): Promise<{ readonly secret: string; readonly record: TokenRecord }> {
  const { ttlMs, role, forHost, nowMs } = init;
  const secret = randomBytes(32).toString("base64url");
  const times = { createdMs: nowMs, expiresMs: nowMs + ttlMs };
  const record: TokenRecord = {
    id: tokenId(secret),
    hash: secretHash(secret),
    ...times,
    role,
    ...(forHost !== undefined && { forHost }),
  };
  await changeTokens(stateDir, nowMs, (tokens) => {
    if (tokens.filter((token) => tokenState(token, nowMs) === "open").length >= openMax) {
      throw new AgentError("OPERATION_INVALID", `there are already ${openMax} open tokens`, {
        remedy: "revoke some with `berth token revoke`",
      });
    }
    return [...tokens, record];
  });
  return { secret, record };
}

/** Without `id`, revokes all open tokens. Returns the newly revoked IDs. @throws AgentError NOT_FOUND */
export async function revokeTokens(
  stateDir: string,
  which: { readonly id?: string; readonly nowMs: number },
): Promise<readonly string[]> {
  const { id, nowMs } = which;
  const revoked: string[] = [];
  await changeTokens(stateDir, nowMs, (tokens) => {
    if (id !== undefined && !tokens.some((token) => token.id === id)) {
      throw new AgentError("NOT_FOUND", `there is no token ${id}`, { remedy: "see `berth token list`" });
    }
    return tokens.map((token) => {
      const isSelected = id === undefined ? tokenState(token, nowMs) === "open" : token.id === id;
      if (!isSelected || token.revokedMs !== undefined) return token;
      revoked.push(token.id);
      return { ...token, revokedMs: nowMs };
    });
  });
  return revoked;
}

export interface Redeemer {
  readonly host: string;
  readonly peerId: string;
  readonly role: MemberRole;
}

export type Redemption =
  | { readonly kind: "granted"; readonly token: TokenRecord }
  | { readonly kind: "refused"; readonly why: string };

export function checkSecret(tokens: readonly TokenRecord[], secret: string, who: Redeemer, nowMs: number): Redemption {
  const refuse = (why: string): Redemption => ({ kind: "refused", why });
  const hash = secretHash(secret);
  const token = tokens.find((candidate) => candidate.hash === hash);
  if (token === undefined)
    return refuse("the fleet does not know this token: it was created elsewhere, or its record was removed");
  if (token.revokedMs !== undefined) return refuse("the token was revoked");
  if (token.expiresMs <= nowMs) return refuse("the token has expired");
  if (token.used !== undefined && token.used.peerId !== who.peerId) {
    return refuse(`the token was already used by ${token.used.host}: a token works once`);
  }
  if (token.forHost !== undefined && token.forHost !== who.host) {
    return refuse(`the token is for ${token.forHost} only`);
  }
  if (rank[who.role] > rank[token.role]) return refuse(encodeRoleRefusal(token.role, who.role));
  return { kind: "granted", token };
}

const rank: Readonly<Record<MemberRole, number>> = { observer: 0, member: 1, voter: 2 };

export function markUsed(
  tokens: readonly TokenRecord[],
  id: string,
  who: Redeemer,
  nowMs: number,
): readonly TokenRecord[] {
  const used = { host: who.host, peerId: who.peerId, atMs: nowMs };
  return tokens.map((token) => (token.id === id && token.used === undefined ? { ...token, used } : token));
}

/** Revokes all tokens that this peer used, so that a removed host cannot rejoin with its original token. */
export function revokeUsedBy(tokens: readonly TokenRecord[], peerId: string, nowMs: number): readonly TokenRecord[] {
  return tokens.map((token) =>
    token.used?.peerId === peerId && token.revokedMs === undefined ? { ...token, revokedMs: nowMs } : token,
  );
}

/** A restored host cannot know which tokens were used or revoked after its backup. The caller holds the fleet lock. */
export function revokeAllTokens(stateDir: string, nowMs: number): void {
  const tokens = readTokens(stateDir).map((token) => ({ revokedMs: nowMs, ...token }));
  if (tokens.length > 0) writeTokens(stateDir, tokens, nowMs);
}

/** Writes the tokens, except those past the retention period. The caller holds the fleet lock. */
export function writeTokens(stateDir: string, tokens: readonly TokenRecord[], nowMs: number): void {
  const kept = tokens.filter((token) => tokenState(token, nowMs) === "open" || token.expiresMs + retentionMs > nowMs);
  writeJson(fleetPaths(stateDir).tokens, kept);
}

async function changeTokens(
  stateDir: string,
  nowMs: number,
  change: (tokens: readonly TokenRecord[]) => readonly TokenRecord[],
): Promise<void> {
  const lock = await lockFleetFiles(stateDir);
  try {
    writeTokens(stateDir, change(readTokens(stateDir)), nowMs);
  } finally {
    lock.release();
  }
}
