import { join } from "node:path";
import { openFleetHome } from "@berth/fleet/membership/fleet-home";
import type { FleetHome } from "@berth/p2p/member-document";
import { AgentError } from "@berth/runtime/agent-error";
import { berthChecks } from "./berth-checks.ts";
import { fencingCheck } from "./fencing-check.ts";
import { guestChecks } from "./guest-checks.ts";
import type { CheckedHost, CheckResult, HostCheck } from "./host-check.ts";
import { machineChecks } from "./machine-checks.ts";
import { networkCheck } from "./network-check.ts";
import { programsCheck } from "./programs.ts";
import { readinessCheck } from "./readiness-check.ts";
import { storeCheck } from "./store-check.ts";

export interface Finding extends CheckResult {
  readonly part: string;
}

const checks: readonly HostCheck[] = [
  ...machineChecks,
  programsCheck,
  ...guestChecks,
  fencingCheck,
  ...berthChecks,
  networkCheck,
  readinessCheck,
  storeCheck,
];

export async function examine(given: CheckedHost): Promise<readonly Finding[]> {
  const home = homeOf(given);
  const hypervisorMembers = home?.members.members.flatMap(({ hostId, hypervisor }) => (hypervisor ? [hostId] : []));
  const peerCount = home && home.members.members.length - 1;
  const host = {
    ...given,
    memberName: home?.self,
    hypervisorMembers,
    peerCount,
    isWitness: home?.hypervisor === false,
  };
  const needed = checks.filter(({ forGuests }) => forGuests !== true || home?.hypervisor !== false);
  const found = await Promise.all(
    needed.map(async ({ name, run }) => (await run(host)).map((result) => ({ part: name, ...result }))),
  );
  return found.flat();
}

/** Undefined if the host is in no fleet or its fleet files are unreadable. The agent check reports the latter. */
function homeOf({ root, config, isMember }: CheckedHost): FleetHome | undefined {
  try {
    return isMember ? openFleetHome(join(root, config.stateDir)) : undefined;
  } catch (error) {
    if (error instanceof AgentError) return undefined;
    throw error;
  }
}
