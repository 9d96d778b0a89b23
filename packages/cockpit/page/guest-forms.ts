/** The forms of the commands that change the policy. Each starts a job of the agent. */
import { findFiles, items, job } from "./agent.ts";
import { confirmCommand } from "./command-dialog.ts";
import type { Field, Values } from "./fields.ts";

const stores = () => items<{ name: string; source: string; declared: boolean }>("/v1/pools");

/** @param without what happens if no pool is chosen */
async function poolField(without: string, appliesTo: (values: Values) => boolean = () => true): Promise<Field[]> {
  const pools = (await stores()).filter(({ declared }) => declared);
  const choices = { "": without, ...Object.fromEntries(pools.map(({ name }) => [name, name])) };
  return pools.length === 0 ? [] : [{ name: "--pool", label: "Pool", choices, appliesTo }];
}

/** A list that chooses one of the fields. Only the chosen one is shown. */
function oneOf(name: string, label: string, fields: readonly Field[], more = {}): Field[] {
  return [
    { name, label, choices: { ...Object.fromEntries(fields.map((field) => [field.name, field.label])), ...more } },
    ...fields.map((field) => ({ ...field, appliesTo: (values: Values) => values[name] === field.name })),
  ];
}

/** Suggests this host's bridges, and the images in the fleet's directories that are no guest's volumes. */
async function hostFields() {
  const directories = (await stores()).flatMap(({ source }) => /^(?:dir:)?(\/.*)/.exec(source)?.[1] ?? []);
  const files = (pattern: string) =>
    findFiles(directories, "-maxdepth", "2", "-type", "f", "-iregex", pattern, "!", "-name", "berth-*");
  const [images, media, bridges] = await Promise.all([
    files(".*\\.\\(qcow2\\|img\\)"),
    files(".*\\.iso"),
    findFiles(["/sys/class/net"], "-maxdepth", "2", "-name", "bridge"),
  ]);
  const path = { required: true, placeholder: "A path that every host has" } as const;
  const names = bridges.map((found) => found.split("/").at(-2) ?? "");
  return {
    image: { ...path, suggestions: images },
    medium: { ...path, suggestions: media },
    bridge: { name: "--bridge", label: "Bridge", required: true, suggestions: names },
  } as const;
}

export async function createGuest(): Promise<void> {
  const [defaults, { image, medium, bridge }] = [newGuestDefaults, await hostFields()];
  const [pool] = await poolField("None: the hosts' volume_dir");
  const [only, another] = Object.keys(pool?.choices ?? {}).filter(Boolean);
  const appliesTo = ({ source }: Values) => source === "--image";
  const invocation = ({ guest = "", source, key }: Values) => ({
    ...job(
      "new",
      ["new", "--push", ...(source === "--pxe" ? [source] : []), ...(key ? ["--ssh-key=/dev/stdin"] : [])],
      guest,
    ),
    input: key,
  });
  const sources = [
    { name: "--image", label: "Cloud image", ...image },
    { name: "--iso", label: "ISO image", ...medium },
  ];
  confirmCommand("Create guest", invocation, [
    { name: "guest", label: "Name", required: true },
    ...oneOf("source", "Install from", sources, { "--pxe": "Network (PXE)" }),
    {
      name: "--drivers",
      label: "Drivers",
      suggestions: medium.suggestions,
      appliesTo: ({ source }) => source === "--iso",
    },
    { name: "--user", label: "Login", placeholder: defaults.user, appliesTo },
    { name: "key", label: "Public SSH key", required: true, placeholder: "ssh-ed25519 AAAA…", appliesTo },
    { name: "--memory", label: "Memory", placeholder: `${defaults.memoryMib / 1024}G` },
    { name: "--cpus", label: "CPUs", placeholder: String(defaults.cpus) },
    { name: "--disk", label: "Disk size", placeholder: `${defaults.diskMib / 1024}G` },
    ...(pool ? [{ ...pool, chosen: another === undefined ? only : undefined }] : []),
    ...oneOf("link", "Connect to", [{ name: "--network", label: "Virtual network", placeholder: "default" }, bridge]),
    ...interfaceFields(),
    { name: "--address", label: "Address/prefix", placeholder: "DHCP", appliesTo },
    { name: "--gateway", label: "Gateway", appliesTo: (values) => "--address" in values },
    { name: "--dns", label: "DNS server", appliesTo: (values) => "--address" in values },
    { name: "--host", label: "Host class", placeholder: defaults.hostClass },
    { name: "--uefi", label: "UEFI and TPM", type: "checkbox" },
  ]);
}

export async function changeGuest(guest: string): Promise<void> {
  confirmCommand(`Change ${guest}`, () => job("set", ["set"], guest), [
    { name: "--memory", label: "Memory", placeholder: "Unchanged, or such as 4G" },
    { name: "--cpus", label: "CPUs", placeholder: "Unchanged" },
    { name: "--disk", label: "Disk size", placeholder: "Unchanged, or such as 50G, +10G or vdb=100G" },
    ...(await poolField("Unchanged")),
  ]);
}

export function changeSettings(guest: string): void {
  const invocation = ({ protection }: Values) => job("set", ["set", ...(protection ? [protection] : [])], guest);
  confirmCommand(`Settings of ${guest}`, invocation, [
    { name: "--note", label: "Note", placeholder: "Unchanged" },
    { name: "--label", label: "Add labels", placeholder: "Such as finance, test" },
    { name: "--remove-label", label: "Remove labels" },
    {
      name: "protection",
      label: "Protection",
      choices: { "": "Unchanged", "--protect": "Refuse deletion, restore and revert", "--no-protect": "None" },
    },
    { name: "--priority", label: "Priority", placeholder: "Unchanged, or from 0 to 99" },
    { name: "--after", label: "Start after", placeholder: "Unchanged, or guests" },
    { name: "--apart", label: "Keep apart from", placeholder: "Unchanged, or guests and groups" },
    { name: "--with", label: "Keep together with", placeholder: "Unchanged, or guests and groups" },
    { name: "--link", label: "Network links", choices: { "": "Unchanged", up: "Up", down: "Down" } },
    { name: "--backup-every", label: "Backup period", placeholder: "Unchanged, or from 15m to 24h" },
    { name: "--shutdown-timeout", label: "Shutdown timeout", placeholder: "Unchanged, or such as 10m" },
  ]);
}

const interfaceFields = (appliesTo: (values: Values) => boolean = () => true): Field[] => [
  { name: "--mac", label: "MAC address", placeholder: "A new one", appliesTo },
  { name: "--vlan", label: "VLAN", appliesTo },
];

export async function attachDevice(guest: string): Promise<void> {
  const { medium, bridge } = await hostFields();
  confirmCommand(`Attach to ${guest}`, () => job("attach", ["attach"], guest), [
    ...oneOf("device", "Device", [
      { name: "--disk", label: "Disk", required: true, placeholder: "A size such as 20G, or the path of an image" },
      { name: "--network", label: "Virtual network", required: true },
      bridge,
      { name: "--cdrom", label: "ISO image", ...medium },
    ]),
    ...interfaceFields(({ device }) => device === "--network" || device === "--bridge"),
    ...(await poolField("Beside the first disk", ({ device }) => device === "--disk")),
  ]);
}

interface Devices {
  readonly disks?: readonly { readonly target: string; readonly device: string; readonly source: string | null }[];
  readonly nics?: readonly { readonly mac: string }[];
  readonly next_start?: Devices;
}

/** Offers the kinds of devices that the guest has, or all kinds if its host does not name any. */
export async function detachDevice(guest: string): Promise<void> {
  const [details] = await items<Devices>(`/v1/details?${new URLSearchParams({ guest })}`);
  const { disks = [], nics = [] } = details?.next_start ?? details ?? {};
  const targets = (isDrive: boolean) =>
    disks.flatMap(({ target, device, source }) => ((device === "cdrom") === isDrive && source !== null ? target : []));
  const all: readonly Field[] = [
    {
      name: "--cdrom",
      label: "Medium",
      placeholder: "The only one, or a drive such as sda",
      suggestions: targets(true),
    },
    {
      name: "--disk",
      label: "Disk",
      required: true,
      placeholder: "A target such as vdb; its image is kept",
      suggestions: targets(false),
    },
    {
      name: "--mac",
      label: "Interface",
      required: true,
      placeholder: "Its MAC address",
      suggestions: nics.map(({ mac }) => mac),
    },
  ];
  const present = all.filter(({ suggestions }) => suggestions?.length);
  const invocation = ({ device, "--cdrom": drive }: Values) =>
    job("detach", ["detach", ...(device === "--cdrom" && drive === undefined ? [device] : [])], guest);
  confirmCommand(`Detach from ${guest}`, invocation, oneOf("device", "Device", present.length > 0 ? present : all));
}

export function bringUp(guest: string): void {
  confirmCommand(`Bring up ${guest}`, () => job("set", ["set", "--up"], guest));
}

export async function cloneGuest(guest: string): Promise<void> {
  confirmCommand(`Clone ${guest}`, ({ clone = "" }) => job("clone", ["clone"], guest, clone), [
    { name: "clone", label: "Name", required: true },
    { name: "--host", label: "Host class", placeholder: "That of the original" },
    ...(await poolField("Beside the original")),
    ...interfaceFields(),
    { name: "--address", label: "Address/prefix", placeholder: "DHCP" },
    { name: "--gateway", label: "Gateway", appliesTo: (values) => "--address" in values },
    { name: "--dns", label: "DNS server", appliesTo: (values) => "--address" in values },
    { name: "--down", label: "Keep it off", type: "checkbox" },
  ]);
}

export function renameGuest(guest: string): void {
  confirmCommand(`Rename ${guest}`, ({ name = "" }) => job("rename", ["rename"], guest, name), [
    { name: "name", label: "New name", required: true },
  ]);
}

export function deleteGuest(guest: string): void {
  confirmCommand(`Delete ${guest}`, () => job("delete", ["delete"], guest), [
    { name: "--disks", label: "Delete its disks", type: "checkbox" },
  ]);
}
