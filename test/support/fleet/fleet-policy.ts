import { join } from "node:path";
import { withOrdinaryParts } from "./ordinary-guest.ts";
import { tickingGuestXml } from "./ticking-guest.ts";

/** With `locked`, QEMU's image locks work across hosts. With `unlocked`, no lock can mask a second copy. */
export type GuestDisk = "locked" | "unlocked";

export interface GuestPromise {
  readonly name: string;
  /** Class expression that selects the hosts allowed to run the guest. @default "any" */
  readonly host?: string;
  /** @default "running" */
  readonly state?: "create" | "running" | "suspended" | "down" | "delete";
  /** Items of `meta`, such as `mode=gossip`. @default none */
  readonly meta?: readonly string[];
  /** Further attributes, such as `handle => "db"`. @default none */
  readonly attributes?: readonly string[];
  /** Elements added to `<devices>`. They must use single quotes. @default none */
  readonly devices?: string;
  /** Gives the guest a disk, to which it writes continuously. @default no disk */
  readonly disk?: GuestDisk;
  /** Transforms the guest's domain XML. @default no change */
  readonly edit?: (xml: string) => string;
}

/** A network promised on every host: an isolated bridge. */
export interface NetworkPromise {
  readonly name: string;
  /** @default "create" */
  readonly state?: "create" | "down" | "delete";
}

/** Classes that are set on a host while the file `/etc/berth/class-NAME` exists. */
export const fileClasses = ["web", "store"] as const;

/** `storage` is the directory that all hosts share. */
export function fleetGuestXml(
  { name, devices = "", disk, edit = (xml) => xml }: GuestPromise,
  storage: string,
): string {
  const init = { name, uuid: uuidOf(name) };
  if (disk === undefined) return withOrdinaryParts(edit(tickingGuestXml({ ...init, devices })));
  return withOrdinaryParts(
    edit(tickingGuestXml({ ...init, devices: `${diskXml(diskPath(name, storage), disk)}${devices}`, writes: true })),
  );
}

export function diskPath(guest: string, storage: string): string {
  return join(storage, `${guest}.img`);
}

function diskXml(path: string, disk: GuestDisk): string {
  const more = disk === "unlocked" ? "<shareable/>" : "";
  return `<disk type='file' device='disk'><driver name='qemu' type='raw'/><source file='${path}'/><target dev='hda' bus='ide'/>${more}</disk>`;
}

/** Returns the policy, which is identical on every host. `storage` is the directory of the guests' disks. */
export function fleetPolicy(
  guests: readonly GuestPromise[],
  networks: readonly NetworkPromise[] = [],
  storage = "/",
): string {
  const classes = fileClasses.map((name) => `  "${name}" expression => fileexists("/etc/berth/class-${name}");\n`);
  const promises = guests.map((guest) => {
    const attributes = [
      `environment_resources => ${bodyName(guest.name)}`,
      'environment_type => "kvm"',
      `environment_host => "${guest.host ?? "any"}"`,
      `environment_state => "${guest.state ?? "running"}"`,
      ...(guest.attributes ?? []),
      ...(guest.meta === undefined ? [] : [`meta => { ${guest.meta.map((item) => `"${item}"`).join(", ")} }`]),
    ];
    return `  "${guest.name}"\n    ${attributes.join(",\n    ")};\n`;
  });
  const lines = networks.map(({ name, state = "create" }) => {
    const attributes = `environment_resources => ${bodyName(name)}, environment_type => "kvm_net", environment_host => "any"`;
    return `  "${name}" ${attributes}, environment_state => "${state}";\n`;
  });
  const bodies = [
    ...guests.map((guest) => specBody(guest.name, fleetGuestXml(guest, storage))),
    ...networks.map(({ name }) => specBody(name, `<network><name>${name}</name><bridge name='${name}'/></network>`)),
  ];
  return `body common control { bundlesequence => { "fleet" }; }

bundle agent fleet
{
classes:
${classes.join("")}
guest_environments:
${[...lines, ...promises].join("\n")}}

${bodies.join("\n")}`;
}

/** Test guests ignore shutdown requests, and private hosts share the machine's uptime, so neither is awaited long. */
export function fleetConfig(more: readonly string[]): string {
  return ["shutdown_timeout: 1", "power_up_wait: 0", 'http_listen: ""', ...more, ""].join("\n");
}

/** Derives a fixed UUID from the guest's name, so that manually started copies have the same UUID on every host. */
export function uuidOf(guest: string): string {
  const digits = Buffer.from(guest).toString("hex").slice(-12).padStart(12, "0");
  return `be570000-0000-4000-8000-${digits}`;
}

function specBody(name: string, xml: string): string {
  return `body environment_resources ${bodyName(name)}\n{\n  env_spec => "${xml}";\n}\n`;
}

function bodyName(guest: string): string {
  return guest.replaceAll("-", "_");
}
