import { randomBytes } from "node:crypto";
import {
  type Configuration,
  type DurableRecord,
  type HostId,
  type Profile,
  profiles,
  type VoterId,
} from "@berth/claims";
import { checkAddresses, defaultListen, reachableAddresses, withNextPort } from "@berth/p2p/discovery/addresses";
import { loadHostKey } from "@berth/p2p/identity/host-key";
import type { FleetHome, FleetMember, JoinEndpoint, MemberDocument } from "@berth/p2p/member-document";
import { plainName } from "@berth/p2p/schemas/fleet-schema";
import { AgentError } from "@berth/runtime/agent-error";
import { openRecordStore } from "../store/open-record-store.ts";
import {
  fleetPaths,
  hasFleet,
  lockFleetFiles,
  readFleetFile,
  readMemberFile,
  writeFleetFile,
  writeMemberFile,
} from "./fleet-files.ts";
import { completeKeyRotation, createFleetKey } from "./fleet-key.ts";
import { signMembers, verifyMembers } from "./member-signing.ts";
import { createNetworkKeyFile } from "./network-key-file.ts";

export interface HostAddresses {
  /** Addresses on which to listen for peers. @default every IPv4 address, port 7946 */
  readonly listen?: readonly string[] | undefined;
  /** Addresses to publish in the member list. @default the machine's own addresses, if it listens on all */
  readonly advertise?: readonly string[] | undefined;
  /** Addresses of the join listener. @default the peer port plus one */
  readonly joinListen?: readonly string[] | undefined;
}

export interface CreateFleetOptions extends HostAddresses {
  /** The fleet's name, which must be unique on its network. @default `berth-` and eight random hex digits */
  readonly fleet?: string | undefined;
  readonly host: HostId;
  /** False for a witness. @default true */
  readonly hypervisor?: boolean | undefined;
  /** @default lan */
  readonly profile?: Profile | undefined;
  /** Also creates a private-network key, a second layer of access control besides the member list. @default false */
  readonly networkKey?: boolean | undefined;
}

/**
 * @throws AgentError FLEET_EXISTS, CONFIG_INVALID, STATE_FILE_CORRUPT, STORE_CORRUPT, STORE_LOCKED, STORE_UNAVAILABLE
 */
export async function createFleet(stateDir: string, founding: CreateFleetOptions): Promise<FleetHome> {
  const fleet = founding.fleet ?? `berth-${randomBytes(4).toString("hex")}`;
  checkName("fleet", fleet);
  refuseSecondFleet(stateDir);
  const { member, listen, join } = await prepareHost(stateDir, { ...founding, role: "voter" });
  const lock = await lockFleetFiles(stateDir);
  try {
    refuseSecondFleet(stateDir);
    if (founding.networkKey === true) createNetworkKeyFile(stateDir);
    const key = createFleetKey(stateDir);
    const config = firstConfiguration([member], founding.profile);
    await recordVoter(stateDir, { activeFor: config });
    const members = signMembers({ fleet, number: 1, fleetKey: key.publicKey, rotations: [], members: [member] }, key);
    return writeMembership(stateDir, { member, founding: config, members, listen, join });
  } finally {
    lock.release();
  }
}

/** @throws AgentError FLEET_ABSENT, FLEET_INVALID */
export function openFleetHome(stateDir: string): FleetHome {
  const { version: _, fleetKey, ...home } = readFleetFile(stateDir);
  const { fleet } = home;
  const members = readMemberFile(stateDir);
  const path = fleetPaths(stateDir).members;
  if (members === undefined) throw new AgentError("FLEET_INVALID", `${path} is missing`);
  const verdict = verifyMembers(members, { fleet, pinnedKey: fleetKey });
  if (!verdict.ok) throw new AgentError("FLEET_INVALID", `the member list ${path} is invalid: ${verdict.why}`);
  completeKeyRotation(stateDir, members.fleetKey);
  return { stateDir, members, ...home };
}

/** Follows a key rotation. @throws AgentError FLEET_INVALID if the signature, key chain or number is invalid */
export function saveMembers(stateDir: string, document: MemberDocument): MemberDocument {
  const file = readFleetFile(stateDir);
  const above = readMemberFile(stateDir)?.number ?? -1;
  const verdict = verifyMembers(document, { fleet: file.fleet, pinnedKey: file.fleetKey, above });
  if (!verdict.ok) throw new AgentError("FLEET_INVALID", `the member list was rejected: ${verdict.why}`);
  writeMemberFile(stateDir, document);
  if (document.fleetKey !== file.fleetKey) writeFleetFile(stateDir, { ...file, fleetKey: document.fleetKey });
  return document;
}

/**
 * Takes effect at the agent's next start, which reports the addresses. @throws AgentError FLEET_ABSENT, CONFIG_INVALID
 */
export function setHostAddresses(
  stateDir: string,
  addresses: { readonly advertise: readonly string[]; readonly listen?: readonly string[] | undefined },
): void {
  const file = readFleetFile(stateDir);
  const { advertise, listen = file.listen } = addresses;
  checkAddresses([...advertise, ...listen]);
  const join = { listen: withNextPort(listen), advertise: withNextPort(advertise) };
  writeFleetFile(stateDir, { ...file, advertise, listen, join });
}

export interface PreparedHost {
  readonly member: FleetMember;
  readonly listen: readonly string[];
  readonly join: JoinEndpoint;
}

/** @throws the same errors as `createFleet` */
export async function prepareHost(
  stateDir: string,
  init: HostAddresses & {
    readonly host: HostId;
    readonly hypervisor?: boolean | undefined;
    readonly role: FleetMember["role"];
  },
): Promise<PreparedHost> {
  checkName("host", init.host);
  const listen = init.listen ?? defaultListen;
  const joinListen = init.joinListen ?? withNextPort(listen);
  const addresses = init.advertise ?? reachableAddresses(listen);
  checkAddresses([...listen, ...joinListen, ...addresses]);
  // Joining hosts dial the advertised address at the join listener's port.
  const advertise = init.joinListen === undefined ? withNextPort(addresses) : reachableAddresses(joinListen);
  const { peerId } = await loadHostKey(stateDir);
  const disk = await recordVoter(stateDir, {});
  const { host, role, hypervisor = true } = init;
  const member = { hostId: host, peerId, addresses, role, disk, hypervisor };
  return { member, listen, join: { listen: joinListen, advertise } };
}

export function firstConfiguration(
  voters: readonly FleetMember[],
  profile: Profile = profiles["lan-guarded"],
): Configuration {
  return { number: 1, voters: voters.map(({ disk, hostId }) => ({ voter: disk, host: hostId })), profile };
}

export async function recordVoter(
  stateDir: string,
  { activeFor }: { readonly activeFor?: Configuration },
): Promise<VoterId> {
  const store = await openRecordStore(fleetPaths(stateDir).store);
  try {
    const records: DurableRecord[] = [{ kind: "voter-disk", value: { voter: store.diskId } }];
    if (activeFor !== undefined) records.push({ kind: "voter-active", value: { cfg: activeFor.number } });
    await store.put(records);
    return store.diskId;
  } finally {
    await store.close();
  }
}

export function writeMembership(
  stateDir: string,
  init: Omit<PreparedHost, "member"> & {
    readonly member: FleetMember;
    readonly founding: Configuration;
    readonly members: MemberDocument;
  },
): FleetHome {
  const { member, founding, members, listen, join } = init;
  const { fleet, fleetKey } = members;
  const { hostId: self, hypervisor } = member;
  writeMemberFile(stateDir, members);
  writeFleetFile(stateDir, { version: 1, fleet, self, hypervisor, fleetKey, founding, listen, join });
  return openFleetHome(stateDir);
}

/** @throws AgentError FLEET_EXISTS */
export function refuseSecondFleet(stateDir: string): void {
  if (!hasFleet(stateDir)) return;
  const { fleet, self } = readFleetFile(stateDir);
  throw new AgentError("FLEET_EXISTS", `this host is already a member of fleet ${fleet}, as ${self}`, {
    remedy: "`berth token create` admits more hosts; to change fleets, leave this one first with `berth fleet leave`",
  });
}

function checkName(what: string, name: string): void {
  if (plainName.test(name)) return;
  const message = `"${name}" is not a valid ${what} name: use 1 to 64 letters, digits, dots, dashes or underscores`;
  throw new AgentError("CONFIG_INVALID", message);
}
