import { basename } from "node:path";
import { isDeepStrictEqual } from "node:util";
import type { HostId } from "@berth/claims";
import { reasonOf } from "@berth/runtime/agent-error";
import type { FenceDevice } from "@berth/runtime/config/fencing";
import { Semaphore } from "@berth/runtime/process/semaphore";
import { type AgentMetadata, fenceStatus, parameterFaults, readAgentMetadata } from "@berth/storage";
import { listed } from "../status/findings/finding.ts";
import { type CheckedHost, type CheckResult, failure, type HostCheck, ok, warning } from "./host-check.ts";

/** Runs each fence agent with `metadata` and `status`, neither of which changes anything. */
export const fencingCheck: HostCheck = { name: "fencing", run, forGuests: true };

const timeoutMs = 30_000;
const agentConcurrency = 8;

async function run({ agent, hypervisorMembers }: CheckedHost): Promise<readonly CheckResult[]> {
  const devices = agent.fencing?.devices ?? [];
  const agents = new Semaphore(agentConcurrency);
  const tested = await Promise.all(devices.map((device) => testDevice(device, agents)));
  return [...tested.flat(), ...devices.flatMap(sharedParameters), ...hostsWithoutDevice(devices, hypervisorMembers)];
}

async function testDevice(device: FenceDevice, agents: Semaphore): Promise<readonly CheckResult[]> {
  const { name, cuts } = device;
  let metadata: AgentMetadata;
  try {
    metadata = await agents.run(() => readAgentMetadata(device, timeoutMs));
  } catch (error) {
    return failure(reasonOf(error), `install the agent, or correct fencing.devices.${name}.agent`);
  }
  if (cuts === "power" && metadata.actions.has("on") && !metadata.actions.has("reboot"))
    return failure(`${name}: ${basename(device.agent)} cuts a host's storage, not its power`, "set `cuts: san`");
  const hosts = Object.keys(device.hosts);
  const results = await Promise.all(hosts.map((host) => agents.run(() => testHost(device, host, metadata))));
  const problems = results.flat();
  if (problems.length > 0) return problems;
  const state = metadata.actions.has("status") ? "status is on" : "the agent has no status; the parameters are valid";
  return ok(`${name} (${basename(device.agent)}, cuts ${cuts}): ${state} for ${listed(hosts, 8)}`);
}

const offRemedies: Readonly<Record<FenceDevice["cuts"], string>> = {
  power: "if the host is running, these parameters name another machine or outlet, and its fence would do nothing",
  san: "if its agent is running and has a lease, see its HOST_UNFENCE_FAILED events",
  "nfs-locks": "if the host has the share mounted, list in plug every address that the server sees it under",
};

async function testHost(device: FenceDevice, host: HostId, metadata: AgentMetadata): Promise<readonly CheckResult[]> {
  const { name, agent, cuts } = device;
  const faults = parameterFaults(device, host, metadata);
  if (faults.length > 0)
    return failure(
      `${name}, ${host}: ${faults.join("; ")}`,
      `\`echo action=metadata | ${agent}\` lists its parameters`,
    );
  try {
    if (!metadata.actions.has("status") || (await fenceStatus(device, host, timeoutMs)) === "on") return [];
    return warning(`${name}: the status of ${host} is off`, offRemedies[cuts]);
  } catch (error) {
    return failure(`${host} cannot be fenced by ${reasonOf(error)}`, `correct fencing.devices.${name}, or the device`);
  }
}

function sharedParameters({ name, hosts }: FenceDevice): readonly CheckResult[] {
  const all = Object.entries(hosts);
  const alike = all.filter(([host, own]) => all.some(([other, its]) => other !== host && isDeepStrictEqual(own, its)));
  if (alike.length === 0) return [];
  const names = alike.map(([host]) => host);
  return warning(
    `${name}: ${listed(names, 8)} have the same parameters, so fencing one may hit another`,
    "give each host its own ip, plug or key",
  );
}

function hostsWithoutDevice(devices: readonly FenceDevice[], members: readonly HostId[] = []): readonly CheckResult[] {
  return [...Map.groupBy(devices, ({ cuts }) => cuts)].flatMap(([cuts, alike]) => {
    const missing = members.filter((host) => !alike.some(({ hosts }) => Object.hasOwn(hosts, host)));
    if (missing.length === 0) return [];
    const text = `no ${cuts} device lists ${listed(missing, 8)}`;
    const remedy = `add it under hosts of ${alike.map(({ name }) => name).join(" or ")}, on every host`;
    return cuts === "nfs-locks"
      ? warning(`${text}: a failover from there waits for the NFS server's lease`, remedy)
      : failure(`${text}: guests that need it stay off when such a host fails`, remedy);
  });
}
