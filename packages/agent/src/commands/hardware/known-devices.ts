import { descend, deviceKey, devicesIn, guestHardware } from "@berth/domain-xml";
import { disksOf } from "@berth/records/written-disks";
import type { Hardware } from "../../guests/guest-calls.ts";
import { statedDevices } from "../../jobs/policy-edits/hardware-edits.ts";
import type { AgentSnapshot } from "../../status/agent-snapshot.ts";
import type { RemoteGuest } from "../shared/remote-guest.ts";

export interface KnownDevices extends Pick<Hardware, "disks" | "nics"> {
  /** The hardware of the running guest. */
  readonly running: Hardware | undefined;
  /** The disks, media and interfaces that policy has taken away, but that the running guest has not released. */
  readonly unreleased: ReadonlySet<string>;
  /** The disks and interfaces that a guest which is off still has, although its promise no longer states them. */
  readonly dropped: ReadonlySet<string>;
  /** The targets of the disks that the guest writes to now, or may write to from its next start. */
  readonly written: readonly string[];
  /** The image of each disk that the guest has now, by target. Policy may name the base of a snapshot instead. */
  readonly images: ReadonlyMap<string, string | null>;
  /** By target, as far as the guest's host knows them. */
  readonly sizes: ReadonlyMap<string, number | undefined>;
  /** By MAC address, as policy states them. */
  readonly vlans: ReadonlyMap<string, number>;
}

/** The devices that a guest has now, or will have. One that is off gets what policy has added only at its start. */
export async function knownDevices(guest: RemoteGuest): Promise<KnownDevices> {
  const [now, { policy }] = await Promise.all([guest.details(), guest.fleet.snapshot()]);
  const promise = promiseIn(policy, guest);
  const definition = statedDevices(promise);
  const stated = guestHardware(definition);
  const vlans = devicesIn(definition).flatMap((device) => {
    const id = descend(device, "vlan", "tag")?.attributes.get("id");
    return id === undefined ? [] : [[deviceKey(device), Number(id)] as const];
  });
  // The first version decides the order, and the last one the values.
  const versions = [now, stated, ...(now.active ? [now.next_start ?? now] : [])];
  const wanted = [stated, now.next_start ?? now].flatMap(keysInUse);
  const isBuilt = promise?.resources.spec === undefined;
  const implied = isBuilt
    ? [now.disks.find(({ writable }) => writable)?.target, promise?.interface && now.nics[0]?.mac]
    : [];
  const staying = [...keysInUse(stated), ...implied];
  return {
    dropped: new Set(now.active ? [] : keysInUse(now).filter((key) => !staying.includes(key))),
    written: [...new Set(versions.flatMap(({ disks }) => disks.flatMap((disk) => (disk.writable ? disk.target : []))))],
    images: new Map(now.disks.map(({ target, source }) => [target, source])),
    sizes: new Map(now.disks.map(({ target, size_bytes: bytes }) => [target, bytes])),
    vlans: new Map(vlans),
    running: now.active ? now : undefined,
    unreleased: new Set(now.active ? keysInUse(now).filter((key) => !wanted.includes(key)) : []),
    disks: [...new Map(versions.flatMap(({ disks }) => disks.map((disk) => [disk.target, disk] as const))).values()],
    nics: [...new Map(versions.flatMap(({ nics }) => nics.map((nic) => [nic.mac, nic] as const))).values()].filter(
      ({ mac }) => mac !== "",
    ),
  };
}

/** What policy and the record tell of a guest whose host cannot be asked. Policy may omit its first disk. */
export async function promisedDevices(guest: RemoteGuest) {
  const promise = promiseIn((await guest.fleet.snapshot()).policy, guest);
  const recorded = disksOf(guest.fleet.backups?.recordOf(guest.name)?.xml ?? "");
  const images = new Map(recorded.map(({ target, source }) => [target, source.place]));
  return { ...guestHardware(statedDevices(promise)), images, firstDisk: recorded[0]?.target };
}

function promiseIn({ promises }: AgentSnapshot["policy"], guest: RemoteGuest) {
  return promises.filter((each) => each.kind === "guest").find(({ name }) => name === guest.name);
}

function keysInUse({ disks, nics }: Pick<Hardware, "disks" | "nics">): string[] {
  return [...disks.flatMap(({ target, source }) => (source === null ? [] : target)), ...nics.map(({ mac }) => mac)];
}
