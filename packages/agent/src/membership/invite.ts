import { loadHostKey } from "@berth/p2p/identity/host-key";
import type { MemberRole } from "@berth/p2p/peer-network";
import { AgentError } from "@berth/runtime/agent-error";
import { openFleetHome } from "./fleet-home.ts";
import { fleetKeyHash } from "./fleet-key.ts";
import { fleetKeyOf } from "./fleet-ledger.ts";
import { createToken, type TokenRecord } from "./token-store.ts";
import { formatToken } from "./token-text.ts";

export interface Invitation {
  /** @default a day: long enough to set a host up, short enough to be forgotten */
  readonly ttlMs?: number;
  /** The most that the host may become. @default voter */
  readonly role?: MemberRole;
  /** Only this host may use it, and it may take its old place. */
  readonly forHost?: string | undefined;
  readonly nowMs: number;
}

/** Time that a token is good for unless told otherwise. Milliseconds. */
export const tokenTtlMs = 24 * 3_600_000;

/**
 * Creates a token for joining through this host. Its text is shown once and never stored.
 *
 * @throws AgentError NOT_AUTHORISED without the fleet key; OPERATION_INVALID when the join listener has no address others could dial
 */
export async function invite(
  stateDir: string,
  { ttlMs = tokenTtlMs, role = "voter", forHost, nowMs }: Invitation,
): Promise<{ readonly text: string; readonly record: TokenRecord }> {
  const { fleet, members, join } = openFleetHome(stateDir);
  fleetKeyOf(stateDir, members);
  if (join.advertise.length === 0) {
    throw new AgentError(
      "OPERATION_INVALID",
      "this host's join listener has no address that other hosts can connect to",
      {
        remedy: "create the fleet with --listen or --advertise and a fixed port",
      },
    );
  }
  const { peerId } = await loadHostKey(stateDir);
  const { secret, record } = await createToken(stateDir, { ttlMs, role, forHost, nowMs });
  const text = formatToken({
    fleet,
    fleetKeyHash: fleetKeyHash(members.fleetKey),
    inviter: peerId,
    addresses: join.advertise,
    secret,
    expiresMs: record.expiresMs,
  });
  return { text, record };
}
