/** The ports through which one agent run reads and defines its guests' domains. Each fails while libvirtd is down. */

import type { RequirementPorts } from "@berth/records/readiness/readiness-check";
import type { Task } from "@berth/records/task";
import { immediately } from "@berth/records/task";
import { uuidIn } from "@berth/records/written-disks";
import type { HostPorts, ProcessHost } from "../host/host-ports.ts";
import { drbdDevice } from "../replicas/drbd-host.ts";
import { uuidOf } from "../world/guest-uuid.ts";
import { definitionIn, domainText } from "./domain-text.ts";
import { chainOf, type Definition, type GuestData } from "./guest-data.ts";
import { nvramOf } from "./host-files.ts";
import type { PortCalls } from "./port-calls.ts";
import { PortError } from "./port-error.ts";

const readMs = 1;
const defineMs = 5;

export function domainPorts(
  machine: ProcessHost,
  ports: HostPorts,
  calls: PortCalls,
  promisedUuid: (guest: string) => string | undefined,
) {
  const { node, hypervisor } = machine;
  const { data: guests } = ports;

  function dataOf(guest: string): GuestData {
    const data = guests.on(node, guest);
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
    const domain = { ...definition, name: guest, uuid: uuidOf(data.name), nvram: nvramOf(data), device };
    const process = which === "active" ? hypervisor.processes.get(guest) : undefined;
    if (process === undefined) return domainText(domain);
    const { path, backing } = data.imageOf(node, process);
    const running = { id: process.pid, backing: chainOf(backing).map((image) => image.path) };
    return domainText({ ...domain, path, running });
  }

  function definedUuid(guest: string): string | undefined {
    const data = guests.isReused(guest) ? dataOf(guest) : undefined;
    return data?.on(node).definitions.has(guest) === true ? uuidOf(data.name) : undefined;
  }

  function promisedData(guest: string): GuestData {
    return guests.withUuid(promisedUuid(guest) ?? "") ?? dataOf(guest);
  }

  function define(guest: string, data: GuestData, definition: Definition): void {
    guests.claimDomain(node, guest, data);
    data.define(node, guest, definition);
  }

  /** A promise that states no UUID takes whichever domain has its name. */
  function defineIfMissing(guest: string): void {
    const data = promisedData(guest);
    const defining = guests.statement(guest, uuidOf(data.name)) === "disk" ? dataOf(guest) : data;
    if (!defining.on(node).definitions.has(guest)) define(guest, data, data.promised);
  }

  function inactiveDomains(guest: string, uuid: string) {
    const domains = guests.isReused(guest)
      ? guests.reusedNames.flatMap((name) => {
          const defined = definedUuid(name);
          return defined !== undefined && (name === guest || defined === uuid) ? { name, uuid: defined } : [];
        })
      : [...dataOf(guest).on(node).definitions.keys()].map((name) => ({ name, uuid }));
    return domains.filter(({ name }) => !hypervisor.processes.has(name));
  }

  const shortfallsOf = (guest: string) => [
    ...(promisedData(guest).on(node).lacks > 0 ? [{ why: "its bridge is missing" }] : []),
    ...(ports.mirrors.has(guest) && ports.mirrors.get(guest)?.on(node) === undefined
      ? [{ why: `its disk ${drbdDevice(guest)} is missing`, source: drbdDevice(guest), disk: "vdb" }]
      : []),
  ];
  // In a small fleet, each guest is checked as if it had a mount of its own.
  const mountsMax = guests.first.size > 16 ? 4 : 16;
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
    inactiveDomains,
    definedUuid,
    removeDefinition: ({ name }: { readonly name: string }) =>
      callLibvirt(defineMs, () => {
        if (!hypervisor.processes.has(name)) guests.undefine(node, name);
      }),
    // The model has no snapshot metadata and no block jobs. The differential test covers them on real libvirt.
    readHistory: () => immediately(() => undefined),
    installHistory: () => immediately(() => {}),
    diskCapacity: () => immediately(() => undefined),
    runningJobs: () => immediately(() => undefined),
    definition: (guest: string, which: "active" | "inactive") => callLibvirt(readMs, () => textOf(guest, which)),
    definitionOf: (guest: string) => callLibvirt(readMs, () => textOf(guest, "inactive")),
    define: (guest: string, xml: string) =>
      callLibvirt(defineMs, () => define(guest, guests.withUuid(uuidIn(xml)) ?? dataOf(guest), definitionIn(xml))),
    // Policy never changes a definition, so convergence only has to create a missing one.
    converge: (guest: string) => callLibvirt(defineMs, () => defineIfMissing(guest)),
  };
}
