import { mkdirSync, writeFileSync } from "node:fs";
import { hostname } from "node:os";
import { setTimeout as delay } from "node:timers/promises";
import { type HostKey, loadHostKey, prepareNextHostKey } from "@berth/p2p/identity/host-key";
import { endpointsOf } from "@berth/p2p/lease-channel/endpoints";
import type { FleetHome, FleetMember } from "@berth/p2p/member-document";
import type { MemberRole } from "@berth/p2p/peer-network";
import {
  type JoinRequest,
  type JoinResponse,
  joinOfferSchema,
  joinProtocol,
  joinResponseSchema,
  joinTimeoutMs,
  maxJoinResponseBytes,
} from "@berth/p2p/schemas/join-schema";
import { callHost, type JsonStream, type Received } from "@berth/p2p/transport/json-exchange";
import { AgentError } from "@berth/runtime/agent-error";
import { defaultPorts, diagnosePort, openingAdvice } from "../ports/port-diagnosis.ts";
import { isAnswer, isLoopback, probePort } from "../ports/port-probe.ts";
import { openRecordStore } from "../store/open-record-store.ts";
import { fleetPaths, lockFleetFiles } from "./fleet-files.ts";
import {
  type HostAddresses,
  openFleetHome,
  prepareHost,
  refuseSecondFleet,
  saveMembers,
  writeMembership,
} from "./fleet-home.ts";
import { fleetKeyHash } from "./fleet-key.ts";
import { hasMember } from "./member-changes.ts";
import { verifyMembers } from "./member-signing.ts";
import { decodeRoleRefusal } from "./role-refusal.ts";
import { type JoinToken, parseToken } from "./token-text.ts";

export interface JoinAttempt {
  readonly token: string;
  readonly release: string;
  /** How long to retry, since the inviter's agent may still be starting. @default 60 s */
  readonly waitMs?: number | undefined;
  readonly onWaiting?: ((reason: string) => void) | undefined;
  /** Wall clock, ms. @default Date.now */
  readonly nowMs?: (() => number) | undefined;
}

export interface JoinInit extends JoinAttempt, HostAddresses {
  /** @default the machine's host name up to its first dot */
  readonly host?: string | undefined;
  /** @default the highest role that the token admits; voter for a witness */
  readonly role?: MemberRole | undefined;
  /** False for a witness. @default true */
  readonly hypervisor?: boolean | undefined;
}

const retryMs = 500;
const attemptsPerDiagnosis = 5;

/**
 * @throws AgentError TOKEN_REFUSED, FLEET_EXISTS, FLEET_INVALID, CONFIG_INVALID, OPERATION_FAILED if the inviter is
 * unreachable, and the file errors of `createFleet`
 */
export async function joinFleet(stateDir: string, init: JoinInit): Promise<FleetHome> {
  const token = readToken(init);
  refuseSecondFleet(stateDir);
  mkdirSync(stateDir, { recursive: true, mode: 0o700 });
  const lock = await lockFleetFiles(stateDir);
  try {
    refuseSecondFleet(stateDir);
    return await joinAs(stateDir, token, init).catch((error: unknown) => {
      const role = error instanceof TokenRefusal ? error.admittedRole : undefined;
      if (role === undefined || init.role !== undefined || init.hypervisor === false) throw error;
      return joinAs(stateDir, token, { ...init, role, hypervisor: role !== "observer" });
    });
  } finally {
    lock.release();
  }
}

async function joinAs(stateDir: string, token: JoinToken, init: JoinInit): Promise<FleetHome> {
  const { role = "voter", host = shortHostname() } = init;
  const prepared = await prepareHost(stateDir, { ...init, host, role });
  const key = await loadHostKey(stateDir);
  const { document, config, networkKey } = await requestJoin(key, token, prepared.member, init);
  if (networkKey !== undefined) writeFileSync(fleetPaths(stateDir).networkKey, networkKey, { mode: 0o600 });
  return writeMembership(stateDir, { ...prepared, founding: config, members: document });
}

/**
 * Replaces this host's key. The host keeps its name, disk and role, and peers reject the old key from then on. Requires
 * a token for this host (`berth token create --for`) and a stopped agent.
 *
 * @throws the same errors as `joinFleet`
 */
export async function rekeyHost(stateDir: string, init: JoinAttempt): Promise<FleetHome> {
  const token = readToken(init);
  const lock = await lockFleetFiles(stateDir);
  try {
    const home = openFleetHome(stateDir);
    if (token.fleet !== home.fleet)
      throw refused(`the token is for fleet ${token.fleet}, but this host is in fleet ${home.fleet}`);
    const before = home.members.members.find(({ hostId }) => hostId === home.self);
    if (before === undefined) throw new AgentError("FLEET_INVALID", `${home.self} is not on its own member list`);
    const store = await openRecordStore(fleetPaths(stateDir).store, { waitMs: 0 });
    const key = prepareNextHostKey(stateDir);
    try {
      const { document } = await requestJoin(key, token, { ...before, peerId: key.peerId }, init);
      // Install the key first. After a crash in between, any member sends the new member list.
      key.install();
      saveMembers(stateDir, document);
    } finally {
      await store.close();
    }
    return openFleetHome(stateDir);
  } finally {
    lock.release();
  }
}

type Accepted = Extract<JoinResponse, { readonly t: "welcome" }>;

function readToken({ token: text, nowMs = Date.now }: JoinAttempt): JoinToken {
  const token = parseToken(text);
  if (token.expiresMs <= nowMs()) throw refused("the token has expired");
  return token;
}

async function requestJoin(key: HostKey, token: JoinToken, member: FleetMember, init: JoinAttempt): Promise<Accepted> {
  const { fleet, inviter: peerId, addresses } = token;
  const target = { key, peerId, addresses, protocol: joinProtocol(fleet), maxReadBytes: maxJoinResponseBytes };
  // An AbortSignal's timer does not keep the process alive, so the command could exit in the middle of the exchange.
  const keepAlive = setInterval(() => {}, retryMs);
  try {
    const deadline = performance.now() + (init.waitMs ?? 60_000);
    let diagnosis: string | undefined;
    for (let attempt = 0; ; attempt += 1) {
      const signal = AbortSignal.timeout(joinTimeoutMs);
      const outcome = await callHost({ ...target, signal }, (stream) => exchange(stream, token, member, init.release));
      if (outcome.kind === "ok") return outcome.value;
      if (outcome.kind === "wrong-key")
        throw refused("the host at the token's address is not the one that created the token");
      if (outcome.kind === "unsupported")
        throw refused(`the host at the token's address does not accept joins to fleet ${fleet}`);
      // Do not probe on every attempt: firewalls rate-limit their rejections.
      if (attempt % attemptsPerDiagnosis === 0) diagnosis = await diagnoseJoin(addresses);
      const reason = diagnosis ?? outcome.reason;
      if (performance.now() + retryMs > deadline) throw unreachableError(token, reason);
      init.onWaiting?.(reason);
      await delay(retryMs);
    }
  } finally {
    clearInterval(keepAlive);
  }
}

async function exchange(stream: JsonStream, token: JoinToken, member: FleetMember, release: string): Promise<Accepted> {
  const { fleet, fleetKeyHash: expected, secret } = token;
  const offer = valid(await stream.read(joinOfferSchema));
  if (offer.fleet !== fleet || fleetKeyHash(offer.fleetKey) !== expected) {
    throw refused("the inviting host's fleet key does not match the token: the secret was not sent");
  }
  const { hostId: host, peerId, role, disk, hypervisor } = member;
  const addresses = [...member.addresses];
  await stream.write({ t: "knock", secret, host, role, disk, hypervisor, addresses, release } satisfies JoinRequest);
  const response = valid(await stream.read(joinResponseSchema));
  if (response.t === "refused") throw refused(response.why, decodeRoleRefusal(response.why));
  const verdict = verifyMembers(response.document, { fleet, pinnedKey: offer.fleetKey });
  if (!verdict.ok) throw new AgentError("FLEET_INVALID", `the inviting host's member list is invalid: ${verdict.why}`);
  if (!hasMember(response.document, host, peerId)) {
    throw new AgentError("FLEET_INVALID", "the inviting host's member list does not include this host");
  }
  return response;
}

function valid<T>(message: Received<T>): T {
  if (message.kind === "ok") return message.value;
  throw refused(`the inviting host sent a message that this release does not understand: ${message.reason}`);
}

export function shortHostname(): string {
  return hostname().split(".", 1)[0] ?? hostname();
}

function unreachableError({ addresses, inviter }: JoinToken, why: string): AgentError {
  const message = `cannot reach the inviting host at ${addresses.join(", ")}: ${why}`;
  const remedy = `check that the agent runs on the host that created the token (${inviter}), that the token has not expired or been used, and that no firewall blocks the join port`;
  return new AgentError("OPERATION_FAILED", message, { remedy });
}

class TokenRefusal extends AgentError {
  admittedRole: "member" | "observer" | undefined;
}

function refused(why: string, role?: TokenRefusal["admittedRole"]): AgentError {
  const create = "create a new token with `berth token create` on a host of the fleet";
  const remedy = role === undefined ? create : `use it with \`berth fleet join --${role}\`, or ${create}`;
  return Object.assign(new TokenRefusal("TOKEN_REFUSED", why, { remedy }), { admittedRole: role });
}

/** Returns undefined if the token's addresses are reachable or the cause is unknown. */
async function diagnoseJoin(addresses: readonly string[]): Promise<string | undefined> {
  const endpoints = (await Promise.all(addresses.map(endpointsOf))).flat();
  const [first] = endpoints;
  if (first === undefined) return undefined;
  // Probe the peer port only beside the default join port. Another port may be forwarded, and its neighbor may belong
  // to another program.
  const peerEndpoints = endpoints
    .filter((endpoint) => endpoint.port === defaultPorts.join && !isLoopback(endpoint))
    .map(({ ip }) => ({ ip, port: defaultPorts.peers }));
  const [outcome, ofPeerPort] = await Promise.all([probePort(endpoints), probePort(peerEndpoints)]);
  const isHostUp = outcome === "refused" ? ofPeerPort === "open" : isAnswer(ofPeerPort);
  const host = [...new Set(endpoints.map(({ ip }) => ip))].join(" and ");
  const port = { purpose: "join", port: first.port } as const;
  const text = diagnosePort(host, port, { outcome, isHostUp, isListening: false })?.text;
  return text === undefined || outcome === "absent" ? text : `${text}; ${openingAdvice("that host", port)}`;
}
