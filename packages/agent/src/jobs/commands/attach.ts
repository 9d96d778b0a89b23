import { diskDevice, guestMac, nicDevice, writeInline } from "@berth/domain-xml";
import { AgentError } from "@berth/runtime/agent-error";
import type { GuestEdit } from "../policy-edits/guest-edit.ts";
import { type CommandOf, type PlanContext, type PlannedCommand, type PlannedStep, planTask } from "./guest-command.ts";
import { type Effect, effectSentences } from "./hardware-effects.ts";
import { type KnownDevices, knownDevices } from "./known-devices.ts";
import { poolHost } from "./pools.ts";
import { RemoteGuest, requireOnHosts } from "./remote-guest.ts";

type Device = CommandOf<"attach">["device"];

interface Attachment extends Effect {
  readonly edit: GuestEdit;
  readonly task?: PlannedStep;
  readonly hint?: string;
}

export async function planAttach(
  { guest: name, device }: CommandOf<"attach">,
  { fleet, id }: PlanContext,
): Promise<PlannedCommand> {
  const guest = await RemoteGuest.find(name, fleet);
  const known = await knownDevices(guest);
  const needed = "path" in device ? ({ kind: "file", name: device.path } as const) : "name" in device && device;
  const warnings = needed ? await requireOnHosts(needed, guest) : [];
  const { edit, task, hint, ...effect } =
    "name" in device
      ? nic(name, device.kind, device.name, guestMac("", 0, id))
      : device.kind === "cdrom"
        ? medium(name, known, device.path)
        : await disk(guest, known, device, id);
  const isActive = known.running !== undefined;
  return {
    host: guest.host,
    sentences: [
      ...warnings,
      ...(task?.plan.sentences ?? []),
      ...effectSentences(name, isActive, [effect]),
      ...(hint ? [hint] : []),
    ],
    effects: isActive ? [effect] : [],
    steps: [...(task ? [task.step] : []), { kind: "policy", edit }],
  };
}

function nic(name: string, type: "bridge" | "network", source: string, key: string): Attachment {
  return {
    text: `${name} gets the interface ${key} on the ${type} ${source}`,
    edit: { kind: "add-device", key, xml: writeInline(nicDevice(type, source, key)) },
    wanted: { mac: key, present: true },
  };
}

function medium(name: string, known: KnownDevices, file: string): Attachment {
  const drives = known.disks.filter(({ device }) => device === "cdrom");
  const drive = drives.find(({ source }) => source === file || source === null) ?? drives[0];
  const key = drive?.target ?? freeTarget("sd", known);
  return {
    text: `${file} goes into the drive ${key} of ${name}${drive?.source && drive.source !== file ? `, in place of ${drive.source}` : ""}`,
    later: known.running?.disks.some(({ target }) => target === key)
      ? undefined
      : "a running guest cannot get a new drive",
    edit: { kind: "insert", key, file },
    wanted: { target: key, present: true, source: file },
  };
}

async function disk(
  guest: RemoteGuest,
  known: KnownDevices,
  device: Extract<Device, { kind: "disk" | "image" }>,
  id: string,
): Promise<Attachment> {
  const key = freeTarget("vd", known);
  if (device.kind === "disk" && device.pool !== undefined) await poolHost(device.pool, guest.fleet, guest.host);
  const task = await planTask(
    guest,
    device.kind === "disk"
      ? { kind: "create-disk", target: key, bytes: device.size_mib * 1024 ** 2, pool: device.pool, id }
      : { kind: "use-disk", target: key, path: device.path },
  );
  const [path = ""] = task.step.paths ?? [];
  const twin = known.disks.find(({ source }) => source === path);
  if (twin !== undefined)
    throw new AgentError("REFUSED", `${path} is already the disk ${twin.target} of ${guest.name}`);
  // The guest names its disks in the order in which it finds them, so only the serial number identifies this one.
  const serial = `berth-${key}`;
  const xml =
    task.plan.xml?.replace(/<\/disk>$/, `<serial>${serial}</serial>$&`) ??
    writeInline(diskDevice(key, path, device.kind === "image" ? device.format : "qcow2", serial));
  return {
    task,
    hint: `A Linux guest finds it at /dev/disk/by-id/virtio-${serial}, whatever device name it assigns.`,
    text: `${guest.name} gets ${path} as its disk ${key}`,
    edit: { kind: "add-device", key, xml },
    wanted: { target: key, present: true },
  };
}

/** Follows the last target in use, because libvirt boots from the lowest. `vdz` is the cloud-init seed. */
function freeTarget(prefix: string, { disks }: KnownDevices): string {
  const targets = [..."abcdefghijklmnopqrstuvwxy"].map((letter) => prefix + letter);
  const free = targets[Math.max(-1, ...disks.map(({ target }) => targets.indexOf(target))) + 1];
  if (free !== undefined) return free;
  throw new AgentError("REFUSED", `no target after ${targets.at(-1)} is free`, {
    remedy: "Add the device with `berth policy edit`.",
  });
}
