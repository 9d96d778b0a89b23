import type { Configuration } from "@berth/claims";
import { firstAddressError } from "@berth/p2p/discovery/addresses";
import type { HostKey } from "@berth/p2p/identity/host-key";
import type { FleetMember, MemberDocument, MemberDocumentBody } from "@berth/p2p/member-document";
import {
  type JoinOffer,
  type JoinRequest,
  type JoinResponse,
  joinProtocol,
  joinRequestSchema,
  joinTimeoutMs,
  maxJoinRequestBytes,
} from "@berth/p2p/schemas/join-schema";
import { type JsonServer, type ServerOptions, serveHosts } from "@berth/p2p/transport/json-exchange";
import { reasonOf } from "@berth/runtime/agent-error";
import { changeMembers } from "./fleet-ledger.ts";
import { hasMember, type MemberChange, withMember } from "./member-changes.ts";
import { checkSecret, markUsed, type TokenRecord } from "./token-store.ts";

export interface JoinListenerOptions extends Pick<ServerOptions, "listen" | "report"> {
  readonly stateDir: string;
  readonly fleet: string;
  readonly key: HostKey;
  readonly fleetKey: () => string;
  readonly config: () => Configuration;
  /** The private-network key, which is handed to the new host and so cannot protect this listener. */
  readonly networkKey?: string;
  /** Called once the new list is persisted and before the response: peers need it before the new host dials them. */
  readonly onJoined: (document: MemberDocument) => void;
  /** Wall clock. */
  readonly nowMs?: () => number;
  readonly timeoutMs?: number;
}

export function listenForJoins(options: JoinListenerOptions): Promise<JsonServer> {
  const { fleet, fleetKey, key, listen, report, timeoutMs = joinTimeoutMs } = options;
  const server = { key, listen, report, timeoutMs, protocol: joinProtocol(fleet), maxReadBytes: maxJoinRequestBytes };
  return serveHosts(server, async (stream, peerId) => {
    await stream.write({ t: "offer", fleet, fleetKey: fleetKey() } satisfies JoinOffer);
    const request = await stream.read(joinRequestSchema);
    if (request.kind === "ok") await stream.write(await respond(options, request.value, peerId));
    else report(request.kind, `invalid join request from ${peerId}: ${request.reason}`);
  });
}

async function respond(options: JoinListenerOptions, request: JoinRequest, peerId: string): Promise<JoinResponse> {
  const { stateDir, config, networkKey, report, onJoined } = options;
  const nowMs = (options.nowMs ?? Date.now)();
  let outcome: Awaited<ReturnType<typeof changeMembers>>;
  try {
    // Tokens and list change under one lock, so the second of two hosts with the same token is refused.
    outcome = await changeMembers(stateDir, nowMs, (body, tokens) => admit(body, tokens, request, peerId, nowMs));
  } catch (error) {
    report("join-refused", `${request.host} cannot be admitted: ${reasonOf(error)}`);
    return { t: "refused", why: `internal error on the inviting host: ${reasonOf(error)}`.slice(0, 1024) };
  }
  if (outcome.kind === "refused") {
    report("join-refused", `${request.host} (${peerId}) was refused: ${outcome.why}`);
    return { t: "refused", why: outcome.why.slice(0, 1024) };
  }
  const { document } = outcome;
  if (outcome.kind === "changed") {
    report("joined", `${request.host} (${peerId}) joined the fleet as ${request.role}`);
    onJoined(document);
  }
  return { t: "welcome", document, config: config(), ...(networkKey !== undefined && { networkKey }) };
}

export function admit(
  body: MemberDocumentBody,
  tokens: readonly TokenRecord[],
  request: JoinRequest,
  peerId: string,
  nowMs: number,
): { readonly tokens: readonly TokenRecord[]; readonly change: MemberChange } {
  const { host, role, disk, hypervisor, addresses } = request;
  const who = { host, peerId, role };
  const redemption = checkSecret(tokens, request.secret, who, nowMs);
  if (redemption.kind === "refused") return { tokens, change: redemption };
  if (/^0\.[0-4]\./.test(request.release)) {
    const why = `release ${request.release} is too old for this fleet: install release 0.5.0 or later on ${host} first`;
    return { tokens, change: { kind: "refused", why } };
  }
  // Not checked by the schema, so that a host with a valid token learns what is wrong and can try again.
  const fault = firstAddressError(addresses);
  if (fault !== undefined)
    return { tokens, change: { kind: "refused", why: `no host can connect to ${host}: ${fault}` } };
  const { id, forHost, used } = redemption.token;
  const member: FleetMember = { hostId: host, peerId, addresses, role, disk, hypervisor };
  const change = withMember(body, member, { replaces: forHost === host });
  if (change.kind === "refused") return { tokens, change };
  // A retry by a host that did not receive the response.
  if (used !== undefined && hasMember(body, host, peerId)) return { tokens, change: { kind: "same" } };
  return { tokens: markUsed(tokens, id, who, nowMs), change };
}
