/** What `berth new` and the API accept, and the defaults that turn it into a complete definition. */

import { displayDevices, driveDevice, guestMac, nicDevice, withMedium, writeInline } from "@berth/domain-xml";
import { defaultCloudUser } from "@berth/policy";
import { AgentError } from "@berth/runtime/agent-error";
import * as z from "zod";
import {
  emptyDrive,
  guestProblems,
  type NewGuest,
  newGuestFields,
  panicDevice,
} from "../../converge/new-guest-schema.ts";
import { pathField } from "../guest-command.ts";
import { interfaceFields } from "../shared/interface-fields.ts";

export const newGuestDefaults = {
  hostClass: "any",
  cpus: 2,
  memoryMib: 2 * 1024,
  /** A larger image gives its own size. */
  diskMib: 20 * 1024,
  user: defaultCloudUser,
} as const;

const isX86 = process.arch === "x64";
/** Without it, the pointer of a graphical installer does not follow that of the VNC viewer. */
const tabletDevice = "<input type='tablet' bus='usb'/>";

const { hostClass, cpus, memoryMib, diskMib, user, keys, userData } = newGuestFields.shape;
const optional = <Field extends z.ZodType>(field: Field, value: unknown) => field.optional().meta({ default: value });

/** The other commands use snake case. The names of release 0.4.0 stay. */
const aliases = {
  host_class: "hostClass",
  memory_mib: "memoryMib",
  disk_mib: "diskMib",
  user_data: "userData",
} as const;

export const bridgeName = z.string().regex(/^[\w.-]{1,15}$/, "must be the name of an interface");

const fields = newGuestFields.extend({
  hostClass: hostClass.optional().describe(`The class of the hosts that may run the guest; by default, any.`),
  cpus: optional(cpus, newGuestDefaults.cpus),
  memoryMib: optional(memoryMib, newGuestDefaults.memoryMib),
  diskMib: diskMib.optional().describe(`By default ${newGuestDefaults.diskMib}, or the size of a larger image.`),
  user: optional(user, newGuestDefaults.user),
  keys: keys.optional(),
  host_class: hostClass.optional().describe("Another name for hostClass."),
  memory_mib: memoryMib.optional().describe("Another name for memoryMib."),
  disk_mib: diskMib.optional().describe("Another name for diskMib."),
  user_data: userData.describe("Another name for userData."),
  iso: pathField.optional().describe("An installer. The guest gets an empty disk, a drive and a display."),
  drivers: pathField.optional().describe("With `iso`: a second medium, such as the virtio drivers for Windows."),
  pxe: z.boolean().optional().describe("The guest gets an empty disk and a display, and installs from the network."),
  bridge: bridgeName.optional().describe("A bridge of the hosts, instead of `network`."),
  ...interfaceFields,
});

export type NewGuestRequest = z.infer<typeof fields>;

export const newGuestRequest = fields.superRefine((request, context) => {
  const given = (...names: (keyof NewGuestRequest)[]) => names.filter((each) => (request[each] ?? false) !== false);
  const exclusive = [...Object.entries(aliases), ["image", "iso", "pxe"], ["network", "bridge"]];
  const problems = [
    ...(exclusive as (keyof NewGuestRequest)[][])
      .map((names) => given(...names))
      .flatMap(([field, other]) => (field && other ? { field, message: `cannot be combined with ${other}` } : [])),
    ...(given("network", "bridge").length === 0 ? given("vlan", "mac") : []).map((field) => ({
      field,
      message: "needs network or bridge",
    })),
    ...(request.drivers !== undefined && request.iso === undefined ? [{ field: "drivers", message: "needs iso" }] : []),
    ...guestProblems({ ...request, keys: request.keys ?? [], userData: request.userData ?? request.user_data }),
  ];
  for (const { field, message } of problems) context.addIssue({ code: "custom", path: [field], message });
});

/**
 * @param id the job's UUID, from which the MAC address derives
 * @param imageBytes the size of the disk in `image`, or 0
 * @throws AgentError USAGE
 */
export function completeGuest(request: NewGuestRequest, id: string, imageBytes: number): NewGuest {
  const { host_class, memory_mib, disk_mib, user_data, iso, drivers, pxe, bridge, vlan, mac, network, ...rest } =
    request;
  const imageMib = Math.ceil(imageBytes / 1024 ** 2);
  const diskMib = rest.diskMib ?? disk_mib ?? Math.max(newGuestDefaults.diskMib, imageMib);
  if (diskMib < imageMib)
    throw new AgentError("USAGE", `a disk of ${diskMib} MiB is smaller than the disk in ${rest.image}`, {
      remedy: `Give at least ${imageMib}M.`,
    });
  const needsNicDevice = (bridge ?? vlan ?? mac) !== undefined;
  const nic = () =>
    nicDevice(bridge === undefined ? "network" : "bridge", bridge ?? network ?? "", mac ?? guestMac("", 0, id), vlan);
  const devices = [
    ...(needsNicDevice ? [nic()] : []),
    ...(iso === undefined ? [] : [withMedium(driveDevice("sda"), iso)]),
    ...(drivers === undefined ? [] : [withMedium(driveDevice("sdb"), drivers)]),
    ...(iso !== undefined || pxe ? displayDevices(isX86) : []),
  ].map(writeInline);
  const stated = [...devices, ...(rest.devices ?? [])];
  // A request may have its own, as the complete definition that the CLI sends does.
  const lacks = (element: string) => !stated.some((xml) => xml.startsWith(`<${element}`));
  const all = [
    ...stated,
    ...((iso !== undefined || pxe) && lacks("input") ? [tabletDevice] : []),
    ...(isX86 && !stated.some((xml) => /device=.cdrom|dev=.sda\b/.test(xml)) ? [emptyDrive] : []),
    ...(isX86 && lacks("panic") ? [panicDevice] : []),
  ];
  return {
    ...rest,
    hostClass: rest.hostClass ?? host_class ?? newGuestDefaults.hostClass,
    cpus: rest.cpus ?? newGuestDefaults.cpus,
    memoryMib: rest.memoryMib ?? memory_mib ?? newGuestDefaults.memoryMib,
    diskMib,
    user: rest.user ?? newGuestDefaults.user,
    keys: rest.keys ?? [],
    ...(user_data !== undefined && { userData: user_data }),
    ...(network !== undefined && !needsNicDevice && { network }),
    ...(all.length > 0 && { devices: all }),
  };
}
