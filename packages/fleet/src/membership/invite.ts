import { loadHostKey } from "@berth/p2p/identity/host-key";
import type { MemberRole } from "@berth/p2p/peer-network";
import { AgentError } from "@berth/runtime/agent-error";
import { openFleetHome } from "./fleet-home.ts";
import { fleetKeyHash } from "./fleet-key.ts";
import { fleetKeyOf } from "./fleet-ledger.ts";
import { createToken, type TokenRecord } from "./token-store.ts";
import { formatToken } from "./token-text.ts";

export interface Invitation {
  /** @default one day: long enough to set up a host, short enough that a forgotten token expires */
  readonly ttlMs?: number;
  /** The highest role that the token grants. @default voter */
  readonly role?: MemberRole;
  /** Restricts the token to this host, which may then replace its existing member entry. */
  readonly forHost?: string | undefined;
  readonly nowMs: number;
}

const tokenTtlMs = 24 * 3_600_000;

/**
 * Creates a token for joining through this host. The token string is shown once and never stored.
 *
 * @throws AgentError NOT_AUTHORISED without the fleet key; OPERATION_INVALID if the join listener has no address that
 * other hosts can dial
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
