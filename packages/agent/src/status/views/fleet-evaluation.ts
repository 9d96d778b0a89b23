import type { HostId, PlacementSnapshot } from "@berth/claims";
import { hasErrors, loadPolicy } from "@berth/host-policy/policy-load";
import type { PolicyLoad, PolicyLoadInit } from "@berth/host-policy/policy-load-types";
import { PolicyMemo } from "@berth/host-policy/policy-memo";
import type { PolicyContent } from "@berth/host-policy/rollout/policy-bundle";
import { withUnpacked } from "@berth/host-policy/rollout/unpacked-check";
import { guestTypes } from "@berth/model";
import { AgentError } from "@berth/runtime/agent-error";
import type { BerthConfig } from "@berth/runtime/config/berth-config";
import type { AgentSnapshot } from "../agent-snapshot.ts";

type Fleet = Pick<AgentSnapshot, "self" | "members" | "facts">;

/**
 * Evaluates a policy locally, once for each host that runs guests. Another host is represented by its name, its
 * hypervisors and the classes that it advertises; files and commands are those of this host.
 *
 * @throws AgentError OPERATION_FAILED if the policy has an error for one of the hosts
 */
export function evaluateForFleet(
  content: PolicyContent,
  config: BerthConfig,
  fleet: Fleet,
  placement: PlacementSnapshot,
): Promise<ReadonlyMap<HostId, PolicyLoad>> {
  return withUnpacked(content, config, async (policyPath) => {
    const loads = new Map<HostId, PolicyLoad>();
    let faultless: PolicyMemo["faultless"] = new Map();
    for (const { hostId: host, hypervisor, role } of fleet.members.members) {
      if (!hypervisor || role === "observer") continue;
      const own = { files: [], config: { ...config, policyPath } };
      const memo = new PolicyMemo();
      memo.faultless = faultless;
      const load = await loadPolicy(host === fleet.self ? own : forHost(own, host, fleet, placement), memo);
      faultless = memo.faultless;
      const error = load.diagnostics.find((diagnostic) => hasErrors([diagnostic]));
      if (error !== undefined) {
        throw new AgentError("OPERATION_FAILED", `the policy cannot be evaluated for ${host}: ${error.message}`);
      }
      loads.set(host, load);
    }
    return loads;
  });
}

function forHost(own: PolicyLoadInit, host: HostId, { facts }: Fleet, placement: PlacementSnapshot): PolicyLoadInit {
  const { matches = [], prefers = [] } = placement.hosts.find((each) => each.host === host) ?? {};
  const classes = [...matches, ...prefers].filter((expression) => /^\w+$/.test(expression));
  const reported = facts.get(host)?.what.hypervisors ?? [];
  const hypervisors = guestTypes.filter((type) => reported.some((hypervisor) => hypervisor.type === type));
  return {
    ...own,
    config: { ...own.config, classes },
    facts: { hostName: host, fqdn: host, aliases: [], interfaces: [], hypervisors },
  };
}
