/** The policy and the configuration of a test's fleet, as text. */
import { join } from "node:path";
import { tickingGuestXml } from "./ticking-guest.ts";

/**
 * A guest's disk on storage that all hosts share. `locked`: QEMU's locks reach the other hosts. `unlocked`: as on storage where they do not,
 * so that no lock hides a second copy.
 */
export type GuestDisk = "locked" | "unlocked";

/** One promised guest. */
export interface GuestPromise {
  readonly name: string;
  /** Class expression of the hosts that may run it. @default "any" */
  readonly host?: string;
  /** @default "running" */
  readonly state?: "create" | "running" | "suspended" | "down" | "delete";
  /** Items of `meta`, such as `mode=gossip`. @default none */
  readonly meta?: readonly string[];
  /** Further attributes, such as `handle => "db"`. @default none */
  readonly attributes?: readonly string[];
  /** Elements put into `<devices>`; quotes are single ones. @default none */
  readonly devices?: string;
  /** It writes on it all the time. @default none: it only ticks */
  readonly disk?: GuestDisk;
  /** Changes its whole definition. @default nothing */
  readonly edit?: (xml: string) => string;
}

/** One promised network, on every host: a bridge that leads nowhere. */
export interface NetworkPromise {
  readonly name: string;
  /** @default "create" */
  readonly state?: "create" | "down" | "delete";
}

/** Classes that a host has while the file `/etc/berth/class-NAME` is there. */
export const fileClasses = ["web", "store"] as const;

/** A guest's definition, as policy has it and as people copy it to other hosts. `storage`: the folder that all hosts share. */
export function fleetGuestXml(
  { name, devices = "", disk, edit = (xml) => xml }: GuestPromise,
  storage: string,
): string {
  const init = { name, uuid: uuidOf(name) };
  if (disk === undefined) return edit(tickingGuestXml({ ...init, devices }));
  return edit(
    tickingGuestXml({ ...init, devices: `${diskXml(diskPath(name, storage), disk)}${devices}`, writes: true }),
  );
}

/** The image of a guest's disk. */
export function diskPath(guest: string, storage: string): string {
  return join(storage, `${guest}.img`);
}

function diskXml(path: string, disk: GuestDisk): string {
  const more = disk === "unlocked" ? "<shareable/>" : "";
  return `<disk type='file' device='disk'><driver name='qemu' type='raw'/><source file='${path}'/><target dev='hda' bus='ide'/>${more}</disk>`;
}

/** The same text on every host; quotes inside the XML are single ones. `storage`: where disks are, if a guest has one. */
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

/** A test's guests do not listen to a request to power off, so it is soon given up. Its hosts' uptime is the machine's. */
export function fleetConfig(more: readonly string[]): string {
  return ["shutdown_timeout: 1", "power_up_wait: 0", 'http_listen: ""', ...more, ""].join("\n");
}

/** The same on every host, and known beforehand: guests are also started by hand in tests. */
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
