import { environmentStates, guestTypes, networkTypes } from "./environment-type.ts";

/**
 * Validation, completion, the manual and the promise types derive from these rows, so a new row fails to compile until
 * the evaluator reads it.
 */
export interface GuestAttribute {
  readonly name: string;
  readonly field: string;
  /** Where the attribute is written: in the promise itself, or in a body of this type. */
  readonly place: "promise" | "environment_resources" | "environment_interface" | "action" | "classes";
  readonly type: GuestAttributeType;
  /** For `int`: the lowest and highest value, inclusive. */
  readonly range?: readonly [min: number, max: number];
  readonly options?: readonly string[];
  /** Description of the default value, for the manual. */
  readonly default: string;
  readonly doc: string;
}

/**
 * - `class`: a class name or, as a Berth extension, a class expression.
 * - `option`: one of a fixed set of values.
 * - `int`: an integer, optionally with a CFEngine suffix.
 * - `path`: an absolute path, or the ID of a cloud image.
 * - `spec`: libvirt XML, JSON for a cloud, or the absolute path of a file that contains either.
 */
export type GuestAttributeType = "class" | "option" | "int" | "path" | "spec" | "text" | "list" | "body";

/** QEMU's limit on the vCPUs of one guest. */
const cpusMax = 4096;
/** 64 TiB in KiB. No host has more, so a larger value indicates a mistaken suffix. */
const memoryKibMax = 64 * 1024 ** 3;
/** 1 PiB in MiB. */
const diskMbMax = 1024 ** 3;
/** CFEngine's upper limit for attributes in minutes. */
export const minutesMax = 99_999_999_999;

/** Hardly any operating system boots with less memory, so a smaller value was probably meant in MiB. */
export const memoryKibSuspicious = 16 * 1024;

const rows = [
  {
    name: "environment_host",
    field: "hostClass",
    place: "promise",
    type: "class",
    default: "required",
    doc: "Class that is defined on the host that should run the guest; elsewhere the guest is down or suspended.",
  },
  {
    name: "environment_state",
    field: "state",
    place: "promise",
    type: "option",
    options: environmentStates,
    default: "create",
    doc: "The state that is kept: create and running start the guest, delete undefines it and keeps its disks.",
  },
  {
    name: "environment_type",
    field: "type",
    place: "promise",
    type: "option",
    options: [...guestTypes, ...networkTypes],
    default: "test",
    doc: "The hypervisor, and whether this is a guest or (`_net`) a virtual network.",
  },
  {
    name: "environment_resources",
    field: "resources",
    place: "promise",
    type: "body",
    default: "none",
    doc: "Size or definition of the guest.",
  },
  {
    name: "environment_interface",
    field: "interface",
    place: "promise",
    type: "body",
    default: "none",
    doc: "Addresses, name and network of the guest's interface.",
  },
  {
    name: "env_cpus",
    field: "cpus",
    place: "environment_resources",
    type: "int",
    range: [1, cpusMax],
    default: "1 for a new guest",
    doc: "Virtual CPUs.",
  },
  {
    name: "env_memory",
    field: "memoryKib",
    place: "environment_resources",
    type: "int",
    range: [1, memoryKibMax],
    default: "1 GiB for a new guest",
    doc: "Memory in KiB. A suffix multiplies the value again: 512M is 512 GiB, and causes a warning.",
  },
  {
    name: "env_disk",
    field: "diskMb",
    place: "environment_resources",
    type: "int",
    range: [1, diskMbMax],
    default: "no disk",
    doc: "Size of the guest's disk in MB; a qcow2 volume of that many MiB is created if none exists.",
  },
  {
    name: "env_baseline",
    field: "baseline",
    place: "environment_resources",
    type: "path",
    default: "an empty disk",
    doc: "Absolute path of the image that a new disk starts from; for ec2 the image's id, such as ami-0123abcd.",
  },
  {
    name: "env_spec",
    field: "spec",
    place: "environment_resources",
    type: "spec",
    default: "a definition generated from the type and size",
    doc: "libvirt XML, or for ec2 the JSON of a RunInstances request; or the absolute path of a file that holds it.",
  },
  {
    name: "env_spec_file",
    field: "spec",
    place: "environment_resources",
    type: "spec",
    default: "see env_spec",
    doc: "The name of env_spec before CFEngine 3.3.0, accepted with a warning.",
  },
  {
    name: "env_addresses",
    field: "addresses",
    place: "environment_interface",
    type: "list",
    default: "none",
    doc: "Addresses of the guest's interface.",
  },
  {
    name: "env_name",
    field: "name",
    place: "environment_interface",
    type: "text",
    default: "none",
    doc: "Host name of the guest.",
  },
  {
    name: "env_network",
    field: "network",
    place: "environment_interface",
    type: "text",
    default: "the hypervisor's default network",
    doc: "Virtual network that the interface is plugged into.",
  },
  {
    name: "action_policy",
    field: "policy",
    place: "action",
    type: "option",
    options: ["fix", "warn", "nop"],
    default: "fix",
    doc: "warn and nop change nothing and report what would change.",
  },
  {
    name: "ifelapsed",
    field: "ifElapsedMinutes",
    place: "action",
    type: "int",
    range: [0, minutesMax],
    default: "0, or what body agent control says",
    doc: "Minimum number of minutes between two evaluations.",
  },
  {
    name: "expireafter",
    field: "expireAfterMinutes",
    place: "action",
    type: "int",
    range: [0, minutesMax],
    default: "1, or what body agent control says",
    doc: "Minutes after which a running evaluation counts as stuck.",
  },
] as const satisfies readonly GuestAttribute[];

export const guestAttributes: readonly GuestAttribute[] = rows;

export type GuestAttributeAt<Place> = Extract<(typeof rows)[number], { readonly place: Place }>;

const byPlace = new Map<string, Map<string, GuestAttribute>>();
for (const attribute of guestAttributes) {
  const names = byPlace.get(attribute.place) ?? new Map<string, GuestAttribute>();
  byPlace.set(attribute.place, names.set(attribute.name, attribute));
}

export function guestAttribute(place: GuestAttribute["place"], name: string): GuestAttribute | undefined {
  return byPlace.get(place)?.get(name);
}
