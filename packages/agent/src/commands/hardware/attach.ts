import { diskDevice, guestMac, nicDevice, writeInline } from "@berth/domain-xml";
import { formatBytes, guestWord } from "@berth/model";
import { AgentError } from "@berth/runtime/agent-error";
import * as z from "zod";
import { newGuestFields } from "../../converge/new-guest-schema.ts";
import type { GuestEdit } from "../../jobs/policy-edits/guest-edit.ts";
import { refusal } from "../../operations/host-checks.ts";
import {
  type CheckContext,
  type CheckedCommand,
  commandRow,
  literalField,
  onGuest,
  type PlanContext,
  type PlannedCommand,
  type PlannedStep,
  pathField,
  planTask,
} from "../guest-command.ts";
import { checkInterfaces } from "../new/new-guest-checks.ts";
import { withDiskCache } from "../shared/disk-cache.ts";
import { checkImage } from "../shared/image-checks.ts";
import { interfaceFields } from "../shared/interface-fields.ts";
import { RemoteGuest, requireOnHosts } from "../shared/remote-guest.ts";
import { poolHost } from "../volumes/pools.ts";
import { type Effect, effectSentences } from "./hardware-effects.ts";
import { type KnownDevices, knownDevices } from "./known-devices.ts";

const { diskMib, pool } = newGuestFields.shape;
const target = z
  .string()
  .regex(/^vd[a-y]$/, "must be one of vda to vdy")
  .optional()
  .describe("If the guest has such a disk there already, nothing changes.");
const command = onGuest("attach", {
  device: z.discriminatedUnion("kind", [
    z.strictObject({ kind: z.literal("disk"), size_mib: diskMib, pool, target }),
    z.strictObject({
      kind: z.literal("image"),
      path: pathField,
      format: z.enum(["qcow2", "raw"]).optional().describe("By default, the format that the file has."),
      target,
    }),
    z.strictObject({ kind: z.literal("cdrom"), path: pathField }),
    z.strictObject({ kind: z.enum(["bridge", "network"]), name: literalField, ...interfaceFields }),
  ]),
});

type Command = z.infer<typeof command.request>;
type Device = Command["device"];

export const attach = commandRow({
  ...command,
  summary: "Gives a guest a new disk, an existing image, a medium or an interface.",
  right: "policy",
  steps: ({ device: { kind } }) =>
    kind === "disk" ? ["create-disk", "policy"] : kind === "image" ? ["use-disk", "policy"] : ["policy"],
  check,
  plan,
});

interface Attachment extends Effect {
  readonly edit: GuestEdit;
  readonly task?: PlannedStep;
  readonly hint?: string;
}

async function check(command: Command, { fleet, id }: CheckContext): Promise<CheckedCommand<Command>> {
  const { device } = command;
  if (device.kind === "disk") return { command, sentences: [] };
  const guest = await RemoteGuest.find(command.guest, fleet);
  if ("name" in device) {
    const onHosts = await requireOnHosts({ kind: device.kind, name: device.name }, guest);
    const devices = [nicXml(device, id).xml];
    return { command, sentences: [...onHosts, ...(await checkInterfaces({ name: guest.name, devices }, fleet))] };
  }
  const { path } = device;
  if (device.kind === "cdrom")
    return { command, sentences: (await checkImage({ path, use: "medium" }, guest)).warnings };
  const { image, warnings } = await checkImage({ path, use: "disk", format: device.format }, guest);
  const format = (["qcow2", "raw"] as const).find((each) => each === (device.format ?? image?.format));
  if (format !== undefined) return { command: { ...command, device: { ...device, format } }, sentences: warnings };
  throw new AgentError("USAGE", `no host could read ${path}, so its format is unknown`, {
    remedy: "Name it *.qcow2 or *.raw, or state its format.",
  });
}

async function plan({ guest: name, device }: Command, { fleet, id }: PlanContext): Promise<PlannedCommand> {
  const guest = await RemoteGuest.find(name, fleet);
  const known = await knownDevices(guest);
  const present = presentDevice(name, known, device);
  if (present !== undefined)
    return { host: guest.host, sentences: [`${name} already has ${present}.`], steps: [{ kind: "policy" }] };
  const { edit, task, hint, ...effect } =
    "name" in device
      ? nic(name, device, id)
      : device.kind === "cdrom"
        ? medium(name, known, device.path)
        : await disk(guest, known, device, id);
  const isActive = known.running !== undefined;
  return {
    host: guest.host,
    sentences: [...(task?.plan.sentences ?? []), ...effectSentences(name, isActive, [effect]), ...(hint ? [hint] : [])],
    effects: isActive ? [effect] : [],
    steps: [...(task ? [task.step] : []), { kind: "policy", edit }],
  };
}

/** Names the device if the request has said where it belongs, and the guest has it there. Refuses another one there. */
function presentDevice(guest: string, known: KnownDevices, device: Device): string | undefined {
  if (device.kind === "cdrom") return undefined;
  const key = "name" in device ? device.mac : device.target;
  if (key === undefined || known.unreleased.has(key) || known.dropped.has(key)) return undefined;
  if ("name" in device) {
    const nic = known.nics.find(({ mac }) => mac === key);
    if (nic === undefined) return undefined;
    if (nic.source === device.name && known.vlans.get(key) === device.vlan) return `the interface ${key}`;
    throw refusal(`${guest} has the interface ${key} on ${nic.source}, with other settings`, "Detach it first.");
  }
  const disk = known.disks.find((each) => each.target === key);
  if (disk === undefined) return undefined;
  if (device.kind === "image" && disk.source !== device.path)
    throw refusal(`the disk ${key} of ${guest} is ${disk.source}`, "Choose another target.");
  const bytes = known.sizes.get(key);
  if (device.kind === "disk" && bytes !== undefined && bytes < device.size_mib * 1024 ** 2)
    throw refusal(
      `the disk ${key} of ${guest} has only ${formatBytes(bytes)}`,
      `Choose another target, or grow it with \`berth set ${guestWord(guest)} --disk ${key}=${device.size_mib}M\`.`,
    );
  return `the disk ${key}`;
}

type Nic = Extract<Device, { name: string }>;

function nicXml({ kind, name, vlan, mac }: Nic, id: string) {
  const key = mac ?? guestMac("", 0, id);
  return { key, xml: writeInline(nicDevice(kind, name, key, vlan)) };
}

function nic(guest: string, device: Nic, id: string): Attachment {
  const { key, xml } = nicXml(device, id);
  const inVlan = device.vlan === undefined ? "" : `, in VLAN ${device.vlan}`;
  return {
    text: `${guest} gets the interface ${key} on the ${device.kind} ${device.name}${inVlan}`,
    edit: { kind: "add-device", key, xml },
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
  avoided: readonly string[] = [],
): Promise<Attachment> {
  // A detached disk that the guest still has gets its promise back.
  const isDetached = (target: string) => known.unreleased.has(target) || known.dropped.has(target);
  const kept = (known.running ?? known).disks.find(
    ({ target, source }) => device.kind === "image" && source === device.path && isDetached(target),
  );
  const key = device.target ?? kept?.target ?? freeTarget("vd", known, avoided);
  if (kept !== undefined ? kept.target !== key : isDetached(key))
    throw refusal(
      `${guest.name} has not released its disk ${kept?.target ?? key} yet`,
      known.running
        ? "Repeat `berth detach` first."
        : "Its next start does that. Until then, give another target or none.",
    );
  if (avoided.includes(key))
    throw refusal(
      `that image was the disk ${key} of ${guest.name} before a restore or a move`,
      "Choose another target.",
    );
  const first = known.disks.find(({ writable }) => writable)?.target ?? "";
  if (/^vd.$/.test(first) && key < first)
    throw refusal(`${guest.name} would boot from ${key} instead of ${first}`, "Choose a later target.");
  if (device.kind === "disk" && device.pool !== undefined) await poolHost(device.pool, guest.fleet, guest.host);
  const task = await planTask(
    guest,
    device.kind === "disk"
      ? { kind: "create-disk", target: key, bytes: device.size_mib * 1024 ** 2, pool: device.pool, id }
      : { kind: "use-disk", target: key, path: device.path },
  );
  // The planner takes an image at a target that has left it for a rollback, and does not attach it.
  if (kept === undefined && task.plan.formerTargets?.includes(key))
    return disk(guest, known, device, id, [...avoided, key]);
  const [path = ""] = task.step.paths ?? [];
  const twin = known.disks.find(({ source }) => source === path);
  if (twin !== undefined && kept === undefined)
    throw new AgentError("REFUSED", `${path} is already the disk ${twin.target} of ${guest.name}`);
  // The guest names its disks in the order in which it finds them, so only the serial number identifies this one.
  const serial = `berth-${key}`;
  const xml =
    task.plan.xml?.replace(/<\/disk>$/, `<serial>${serial}</serial>$&`) ??
    writeInline(diskDevice(key, path, (device.kind === "image" && device.format) || "qcow2", serial));
  return {
    task,
    hint: `A Linux guest finds it at /dev/disk/by-id/virtio-${serial}, whatever device name it assigns.`,
    text: `${guest.name} gets ${path} as its disk ${key}`,
    edit: { kind: "add-device", key, xml: device.kind === "disk" ? await withDiskCache(xml, guest.fleet) : xml },
    wanted: { target: key, present: true },
  };
}

/** Follows the last target in use, because libvirt boots from the lowest. `vdz` is the cloud-init seed. */
function freeTarget(prefix: string, { disks }: KnownDevices, avoided: readonly string[] = []): string {
  const targets = [..."abcdefghijklmnopqrstuvwxy"].map((letter) => prefix + letter);
  const used = [...disks.map(({ target }) => target), ...avoided];
  const free = targets[Math.max(-1, ...used.map((target) => targets.indexOf(target))) + 1];
  if (free !== undefined) return free;
  throw new AgentError("REFUSED", `no target after ${targets.at(-1)} is free`, {
    remedy: "Add the device with `berth policy edit`.",
  });
}
