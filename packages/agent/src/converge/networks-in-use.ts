/**
 * Networks that policy takes away, with the guests that are still on them.
 *
 * A plan lets guests stop before their network goes. In a fleet the protocol stops them, in its own time, or leaves them where they
 * are; so a network that goes has to look for itself whether a guest is on it. libvirt counts the interfaces, of guests that Berth does not know too.
 */
import { attributeOf, parseXml } from "@berth/domain-xml";
import type { HypervisorConnections } from "@berth/drivers/hypervisor-connections";
import { type EnvironmentPromise, hypervisorOf, isManagedType } from "@berth/model";
import { reasonOf } from "@berth/runtime/agent-error";

/** What is on each network that is promised to be down or deleted, in words; nothing of those without guests. Never rejects. */
export async function networksInUse(
  promises: readonly EnvironmentPromise[],
  connections: HypervisorConnections,
): Promise<ReadonlyMap<EnvironmentPromise, string>> {
  const going = promises.filter(({ kind, type, state }) => {
    // vSphere itself refuses to take a port group from its guests.
    return kind === "network" && (state === "down" || state === "delete") && !isManagedType(hypervisorOf(type));
  });
  const looks = going.map(async (promise) => [promise, await whatIsOn(promise, connections)] as const);
  const looked = await Promise.all(looks);
  return new Map(looked.flatMap(([promise, what]) => (what === undefined ? [] : [[promise, what]])));
}

async function whatIsOn(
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
    return interfaces === 0 ? undefined : `${interfaces} ${interfaces === 1 ? "interface" : "interfaces"} on it now`;
  } catch (error) {
    return `the guests that use it are unknown: ${reasonOf(error)}`;
  }
}
