/** The ports through which one agent run reads and defines its guests' domains. Each fails while libvirtd is down. */

import type { RequirementPorts } from "@berth/records/readiness/readiness-check";
import type { Task } from "@berth/records/task";
import { immediately } from "@berth/records/task";
import type { HostPorts, ProcessHost } from "../host/host-ports.ts";
import { drbdDevice } from "../replicas/drbd-host.ts";
import { uuidOf } from "../world/guest-uuid.ts";
import { definitionIn, domainText } from "./domain-text.ts";
import { chainOf, type GuestData } from "./guest-data.ts";
import { nvramOf } from "./host-files.ts";
import type { PortCalls } from "./port-calls.ts";
import { PortError } from "./port-error.ts";

const readMs = 1;
const defineMs = 5;

export function domainPorts(machine: ProcessHost, ports: HostPorts, calls: PortCalls) {
  const { node, hypervisor } = machine;
  const uuids = new Map([...ports.data].map(([guest, { name }]) => [guest, uuidOf(name)]));

  function dataOf(guest: string): GuestData {
    const data = ports.data.get(guest);
    if (data === undefined) throw new TypeError(`the data of ${guest} is not modeled`);
    return data;
  }

  function callLibvirt<Value>(typicalMs: number, effect: () => Value): Task<Value> {
    return calls.perform(typicalMs * hypervisor.slowness, () => {
      if (!hypervisor.libvirtdUp) throw new PortError("libvirtd does not respond");
      return effect();
    });
  }

  function textOf(guest: string, which: "active" | "inactive"): string | undefined {
    const data = dataOf(guest);
    const definition = data.on(node).definitions.get(guest);
    if (definition === undefined) return undefined;
    const device = ports.mirrors.has(guest) ? drbdDevice(guest) : undefined;
    const domain = { ...definition, name: guest, uuid: uuids.get(guest) ?? "", nvram: nvramOf(data), device };
    const process = which === "active" ? hypervisor.processes.get(guest) : undefined;
    if (process === undefined) return domainText(domain);
    const { path, backing } = data.imageOf(node, process);
    const running = { id: process.pid, backing: chainOf(backing).map((image) => image.path) };
    return domainText({ ...domain, path, running });
  }

  function defineIfMissing(guest: string): void {
    const data = dataOf(guest);
    if (!data.on(node).definitions.has(guest)) data.define(node, guest, data.promised);
  }

  const shortfallsOf = (guest: string) => [
    ...(dataOf(guest).on(node).lacks > 0 ? [{ why: "its bridge is missing" }] : []),
    ...(ports.mirrors.has(guest) && ports.mirrors.get(guest)?.on(node) === undefined
      ? [{ why: `its disk ${drbdDevice(guest)} is missing`, source: drbdDevice(guest), disk: "vdb" }]
      : []),
  ];
  // In a small fleet, each guest is checked as if it had a mount of its own.
  const mountsMax = ports.data.size > 16 ? 4 : 16;
  const requirements: RequirementPorts = {
    hypervisorOf: () => "kvm",
    groupsOf: (guests) =>
      callLibvirt(readMs, () =>
        [...Map.groupBy(guests, (_, index) => index % mountsMax).values()].map((group) => ({
          guests: group,
          shortfalls: () => callLibvirt(readMs, () => new Map(group.map((guest) => [guest, shortfallsOf(guest)]))),
        })),
      ),
  };
  return {
    requirements,
    inactiveDomains: (guest: string, uuid: string) =>
      [...dataOf(guest).on(node).definitions.keys()]
        .filter((name) => !hypervisor.processes.has(name))
        .map((name) => ({ name, uuid })),
    removeDefinition: ({ name }: { readonly name: string }) =>
      callLibvirt(defineMs, () => {
        if (!hypervisor.processes.has(name)) dataOf(name).on(node).definitions.delete(name);
      }),
    // The model has no snapshot metadata and no block jobs. The differential test covers them on real libvirt.
    readHistory: () => immediately(() => undefined),
    installHistory: () => immediately(() => {}),
    diskCapacity: () => immediately(() => undefined),
    runningJobs: () => immediately(() => undefined),
    definition: (guest: string, which: "active" | "inactive") => callLibvirt(readMs, () => textOf(guest, which)),
    definitionOf: (guest: string) => callLibvirt(readMs, () => textOf(guest, "inactive")),
    define: (guest: string, xml: string) =>
      callLibvirt(defineMs, () => dataOf(guest).define(node, guest, definitionIn(xml))),
    // Policy never changes a definition, so convergence only has to create a missing one.
    converge: (guest: string) => callLibvirt(defineMs, () => defineIfMissing(guest)),
  };
}
