import type { FleetHost, PromisedGuest } from "@berth/claims";
import type { DesiredGuest } from "./fleet.ts";
import { type FleetSpec, nodeCount, nodeName } from "./fleet-spec.ts";
import { uuidOf } from "./guest-uuid.ts";

export interface PolicyReader {
  readonly node: number;
  readonly isHypervisor: boolean;
}

/** @param unnamed which guests to omit if their class is false here: all (`own`), or those under a class guard */
export function promisedGuests(
  spec: FleetSpec,
  desiredGuests: readonly DesiredGuest[],
  reader: PolicyReader,
  unnamed: { readonly own: boolean; readonly guarded: boolean },
): PromisedGuest[] {
  const promised: PromisedGuest[] = [];
  const self = nodeName(spec, reader.node);
  for (const [index, guest] of spec.guests.entries()) {
    const desired = desiredGuests[index];
    const holds = desired?.eligible.includes(reader.node) === true;
    if (desired?.promised === false || (!holds && (unnamed.own || (unnamed.guarded && guest.guarded === true))))
      continue;
    const mode = desired?.mode ?? guest.mode;
    const identity = desired?.identity ?? spec.guests[guest.twinOf ?? index]?.name ?? guest.name;
    const [only, ...others] = desired?.eligible ?? [];
    promised.push({
      guest: guest.name,
      uuid: uuidOf(identity),
      disks: [`storage/${identity}`],
      mode,
      // A guest in quorum mode never runs without a quorum, whatever its promise specifies.
      onIsolated: mode === "quorum" && guest.onIsolated.kind === "run" ? { kind: "pause" } : guest.onIsolated,
      wanted: desired?.wanted ?? "running",
      ...(desired?.isDeleted === true && { isDeleted: true }),
      keep: guest.keep,
      placementKey:
        "runsIfPinned" in guest.onIsolated && only !== undefined && others.length === 0
          ? classOf(guest.name, nodeName(spec, only))
          : `class-of-${guest.name}`,
      classMatch: holds,
      eligible: holds && reader.isHypervisor,
      ...(guest.guarded === true && !holds && { guarded: true }),
      ...(guest.fencesDisk === true && { diskFence: "command" }),
      ...(spec.hasPowerFence === true &&
        mode === "quorum" && {
          diskFence: "command",
          powerFenced: Array.from({ length: nodeCount(spec) }, (_, node) => nodeName(spec, node)),
        }),
      ...(guest.replicas !== undefined && { acquiresDisks: true }),
      memoryKib: guest.memoryMib * 1024,
      ...guest.promise,
      ...(guest.promise?.wishes?.prefer?.includes(self) === true && { preferred: [self] }),
    });
  }
  return promised;
}

/** Returns a class that stands for the host's name. Like the others, it belongs to one guest. */
const classOf = (guest: string, host: string) => `${guest}-on-${host}`;

export function memberList(spec: FleetSpec, machines: readonly Listed[]): FleetHost[] {
  const pinnable = spec.guests.filter(({ onIsolated }) => "runsIfPinned" in onIsolated);
  const initialMembers = spec.hosts + spec.witnesses;
  return machines
    .filter(({ node, name, identity, member }) => node < initialMembers || (member && identity === name))
    .map(({ name, isHypervisor, installation }) => ({
      host: name,
      identity: { key: `key ${installation}`, store: `store ${installation}` },
      hypervisor: isHypervisor,
      classes: pinnable.map((guest) => classOf(guest.name, name)),
    }));
}

/** The fields of a machine that distinguish a member from a spare or a clone. */
interface Listed extends PolicyReader {
  readonly name: string;
  readonly identity: string;
  readonly installation: number;
  readonly member: boolean;
}
