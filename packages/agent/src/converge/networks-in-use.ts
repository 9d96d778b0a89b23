/**
 * A plan stops guests before their network, but in a fleet the protocol stops them later or not at all, so a network
 * must be checked for attached guests. libvirt counts the interfaces, including those of guests that Berth does not
 * know.
 */
import { attributeOf, parseXml } from "@berth/domain-xml";
import type { HypervisorConnections } from "@berth/drivers/hypervisor-connections";
import { type EnvironmentPromise, formatCount, hypervisorOf, isManagedType } from "@berth/model";
import { reasonOf } from "@berth/runtime/agent-error";

/** Describes what is attached to each network to be stopped or deleted. Omits unused networks and never rejects. */
export async function networksInUse(
  promises: readonly EnvironmentPromise[],
  connections: HypervisorConnections,
): Promise<ReadonlyMap<EnvironmentPromise, string>> {
  const removed = promises.filter(({ kind, type, state }) => {
    // vSphere itself refuses to remove a port group that is in use.
    return kind === "network" && (state === "down" || state === "delete") && !isManagedType(hypervisorOf(type));
  });
  const checks = removed.map(async (promise) => [promise, await describeUsage(promise, connections)] as const);
  const results = await Promise.all(checks);
  return new Map(results.flatMap(([promise, what]) => (what === undefined ? [] : [[promise, what]])));
}

async function describeUsage(
  { name, type }: EnvironmentPromise,
  connections: HypervisorConnections,
): Promise<string | undefined> {
  try {
    const hypervisor = await connections.get(connections.uriOf(hypervisorOf(type)));
    const { texts, refused } = await hypervisor.networkXml([name], "active");
    const reason = refused.get(name);
    if (reason !== undefined) return `the guests that use it are unknown: ${reason}`;
    const xml = parseXml(texts.get(name) ?? "");
    const interfaces = xml.ok ? Number(attributeOf(xml.root, "connections") ?? 0) : 0;
    return interfaces === 0 ? undefined : `${formatCount(interfaces, "interface")} on it now`;
  } catch (error) {
    return `the guests that use it are unknown: ${reasonOf(error)}`;
  }
}
