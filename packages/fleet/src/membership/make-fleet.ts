import { mkdirSync } from "node:fs";
import { type HostId, type Profile, recommendedVoters } from "@berth/claims";
import type { FleetHome, FleetMember } from "@berth/p2p/member-document";
import { AgentError } from "@berth/runtime/agent-error";
import { firstConfiguration, type HostAddresses, prepareHost, recordVoter, writeMembership } from "./fleet-home.ts";
import { createFleetKey } from "./fleet-key.ts";
import { recordKeyCopy } from "./key-copies.ts";
import { signMembers } from "./member-signing.ts";

export interface FleetHostPlan extends HostAddresses {
  readonly stateDir: string;
  readonly host: HostId;
  /** @default true; false for a witness */
  readonly hypervisor?: boolean;
  /** @default voter */
  readonly role?: FleetMember["role"];
}

export interface FleetPlan {
  /** @default `fleet` */
  readonly fleet?: string;
  /** @default lan */
  readonly profile?: Profile;
  /** Number of initial voters, taken in order from the hosts with the voter role. @default the recommended number */
  readonly voters?: number;
}

/**
 * Creates the state of a complete fleet on this machine, without starting agents, for simulations, tests and
 * benchmarks. The first host gets the fleet key.
 *
 * @throws AgentError FLEET_EXISTS, CONFIG_INVALID, and the store's errors
 */
export async function makeFleet(hosts: readonly FleetHostPlan[], plan: FleetPlan = {}): Promise<readonly FleetHome[]> {
  const [first] = hosts;
  if (first === undefined) throw new AgentError("CONFIG_INVALID", "a fleet needs at least one host");
  const prepared = [];
  for (const { stateDir, role = "voter", ...host } of hosts) {
    mkdirSync(stateDir, { recursive: true, mode: 0o700 });
    prepared.push({ stateDir, ...(await prepareHost(stateDir, { ...host, role })) });
  }
  const key = createFleetKey(first.stateDir);
  // Suppress the key backup warning: all state directories are on one disk, so a copy would be no safer.
  recordKeyCopy(first.stateDir, { fleetKey: key.publicKey, at: new Date().toISOString(), where: "not wanted" });
  const eligible = prepared.filter(({ member }) => member.role === "voter");
  const voters = eligible.slice(0, plan.voters ?? recommendedVoters(eligible.length));
  const founding = firstConfiguration(
    voters.map(({ member }) => member),
    plan.profile,
  );
  for (const { stateDir } of voters) await recordVoter(stateDir, { activeFor: founding });
  const { fleet = "fleet" } = plan;
  const list = prepared.map(({ member }) => member);
  const members = signMembers({ fleet, number: 1, fleetKey: key.publicKey, rotations: [], members: list }, key);
  return prepared.map(({ stateDir, ...host }) => writeMembership(stateDir, { ...host, founding, members }));
}
