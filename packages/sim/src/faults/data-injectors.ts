/** Injects the changes and faults of guests' disks, firmware state, records and replicas. */
import type { GuestData } from "../data/guest-data.ts";
import type { GuestProcess } from "../host/guest-process.ts";
import type { Fleet } from "../world/fleet.ts";
import { during, guestName, type Injectors } from "./injection.ts";

export const dataFaults = {
  snapshot: ({ guest, on }, { fleet }) => {
    if (isImageHidden(fleet, guest)) return;
    changeData(fleet, guest, (data, node, process) => data.snapshot(node, process, on && on === "shared"));
  },
  "definition-edit": ({ guest }, { fleet }) => {
    const writer = writerOf(fleet, guest);
    if (writer?.machine.hypervisor.libvirtdUp === true)
      writer.oracle.data.edit(writer.machine.node, writer.process.guest);
  },
  "offline-change": ({ guest, what }, { fleet }) => {
    const name = guestName(fleet, guest);
    const oracle = fleet.oracle.data.get(name);
    const { machine, image } = oracle?.lastWrite ?? {};
    const names = [...fleet.oracle.data].flatMap(([alias, each]) => (each === oracle ? alias : []));
    const isOff = fleet.machines.every(({ hypervisor }) => names.every((alias) => !hypervisor.processes.has(alias)));
    if (oracle === undefined || image === undefined || machine?.hypervisor.libvirtdUp !== true || !isOff) return;
    const { data } = oracle;
    if (!data.on(machine.node).definitions.has(name)) return;
    if (what === "disk") oracle.changedWhileOff(machine, data.moveIdleDisk(machine.node, name, image));
    else if (data.spec.firmware) {
      data.replaceFirmware(machine.node, fleet.queue.scheduled);
      oracle.changedWhileOff(machine, image);
    }
  },
  "half-copy": ({ guest, forMs }, { fleet }) => {
    const oracle = fleet.oracle.data.get(guestName(fleet, guest));
    const image = oracle?.lastWrite?.image;
    // No check can protect a start that is already under way.
    const isOff = (name: string) =>
      typeof fleet.oracle.claims.owner(name)?.value.owner !== "string" &&
      fleet.machines.every(({ hypervisor }) => !hypervisor.processes.has(name));
    if (image === undefined || image.isHalfCopied) return;
    if (![...fleet.oracle.data].every(([name, each]) => each !== oracle || isOff(name))) return;
    during(fleet, forMs, "the copy is complete", (by) => {
      image.isHalfCopied = by > 0;
    });
  },
  "slow-records": ({ hosts, slowMs, forMs }, { fleet }) =>
    during(fleet, forMs, "", (by) => {
      for (const host of hosts) fleet.machineAt(host).disk.recordSlowMs = by > 0 ? slowMs : 0;
    }),
  "failing-records": ({ hosts, forMs }, { fleet }) =>
    during(fleet, forMs, "", (by) => {
      for (const host of hosts) fleet.machineAt(host).disk.recordFailures += by;
    }),
  "disk-move": ({ guest, to }, { fleet }) =>
    changeData(fleet, guest, (data, node, process) => data.moveDisk(node, process, to === "shared")),
  "firmware-write": ({ guest }, { fleet }) => {
    if (writerOf(fleet, guest)?.oracle.data.spec.firmware !== true) return;
    changeData(fleet, guest, (data, node) => data.writeFirmware(node, fleet.queue.scheduled));
  },
  "stale-copy": ({ guest, host, forMs }, { fleet }) => {
    const writer = writerOf(fleet, guest);
    if (writer === undefined || writer.machine.node === host) return;
    const { oracle, machine, process } = writer;
    const image = oracle.data.imageOf(machine.node, process);
    if (!oracle.data.copyTo(host, image)) return;
    oracle.wrote(machine, process);
    const { images } = oracle.data.on(host);
    const copy = images.get(image.path);
    fleet.queue.after(forMs, (path: string) => images.get(path) === copy && images.delete(path), image.path);
  },
  lacks: ({ guest, host, forMs }, { fleet }) => {
    const files = fleet.oracle.data.get(guestName(fleet, guest))?.data.on(host);
    during(fleet, forMs, "", (by) => {
      if (files !== undefined) files.lacks += by;
    });
  },
} satisfies Partial<Injectors>;

export const replicaFaults = {
  "link-cut": ({ guest, forMs }, { fleet }) =>
    during(fleet, forMs, "the link between the replicas is back", (by) => {
      const mirror = fleet.oracle.replicas.get(guestName(fleet, guest))?.mirror;
      if (mirror !== undefined) mirror.cuts += by;
    }),
  "replica-fails": ({ guest, host, forMs, keepsMetadata = false }, { fleet }) =>
    during(fleet, forMs, "the failed disk is back", (by) =>
      fleet.oracle.replicas.get(guestName(fleet, guest))?.mirror.failDisk(host, by, keepsMetadata),
    ),
  "accept-data": ({ guest, host }, { fleet }) => {
    const [machine, name] = [fleet.machineAt(host), guestName(fleet, guest)];
    machine.agent?.records?.machines.startCheck.accept(name, "ops", false);
    fleet.oracle.data.get(name)?.accepted(machine);
  },
} satisfies Partial<Injectors>;

/** Returns the owner's process of a guest with data, if it is executing. */
function writerOf(fleet: Fleet, guest: number) {
  const name = guestName(fleet, guest);
  const machine = fleet.machineNamed(fleet.oracle.claims.owner(name)?.value.owner ?? "");
  const oracle = machine && fleet.oracle.dataOn(machine, name);
  const process = machine?.hypervisor.processes.get(name);
  if (oracle === undefined || machine === undefined || process === undefined) return undefined;
  return machine.hypervisor.isExecuting(process) ? { oracle, machine, process } : undefined;
}

/** A host cannot create an overlay on a share that a local copy hides from it. */
function isImageHidden(fleet: Fleet, guest: number): boolean {
  const writer = writerOf(fleet, guest);
  if (writer === undefined) return false;
  const { oracle, machine, process } = writer;
  const image = oracle.data.imageOf(machine.node, process);
  return oracle.data.at(machine.node, image.path) !== image;
}

function changeData(
  fleet: Fleet,
  guest: number,
  change: (data: GuestData, node: number, process: GuestProcess) => void,
): void {
  const writer = writerOf(fleet, guest);
  if (writer === undefined || writer.process.isMoving || !writer.machine.hypervisor.libvirtdUp) return;
  const { oracle, machine, process } = writer;
  change(oracle.data, machine.node, process);
  oracle.changed(machine, process);
}
