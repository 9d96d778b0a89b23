/** The forms of the commands that change the policy. Each starts a job of the agent. */
import { items, job } from "./agent.ts";
import { confirmCommand } from "./command-dialog.ts";
import type { Field, Values } from "./fields.ts";

/** @param without what happens if no pool is chosen */
async function poolField(without: string, appliesTo: (values: Values) => boolean = () => true): Promise<Field[]> {
  const pools = (await items<{ name: string; declared: boolean }>("/v1/pools")).filter(({ declared }) => declared);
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

const path = { required: true, placeholder: "A path that every host has" } as const;
const bridge: Field = { name: "--bridge", label: "Bridge", required: true };

export async function createGuest(): Promise<void> {
  const defaults = newGuestDefaults;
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
    { name: "--image", label: "Cloud image", ...path },
    { name: "--iso", label: "ISO image", ...path },
  ];
  confirmCommand("Create guest", invocation, [
    { name: "guest", label: "Name", required: true },
    ...oneOf("source", "Install from", sources, { "--pxe": "Network (PXE)" }),
    { name: "--user", label: "Login", placeholder: defaults.user, appliesTo },
    { name: "key", label: "Public SSH key", placeholder: "ssh-ed25519 AAAA…", appliesTo },
    { name: "--memory", label: "Memory", placeholder: `${defaults.memoryMib / 1024}G` },
    { name: "--cpus", label: "CPUs", placeholder: String(defaults.cpus) },
    { name: "--disk", label: "Disk size", placeholder: `${defaults.diskMib / 1024}G` },
    ...(await poolField("None: the hosts' volume_dir")),
    ...oneOf("link", "Connect to", [{ name: "--network", label: "Virtual network", placeholder: "default" }, bridge]),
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

export async function attachDevice(guest: string): Promise<void> {
  confirmCommand(`Attach to ${guest}`, () => job("attach", ["attach"], guest), [
    ...oneOf("device", "Device", [
      { name: "--disk", label: "Disk", required: true, placeholder: "A size such as 20G, or the path of an image" },
      { name: "--network", label: "Virtual network", required: true },
      bridge,
      { name: "--cdrom", label: "ISO image", ...path },
    ]),
    ...(await poolField("Beside the first disk", ({ device }) => device === "--disk")),
  ]);
}

export async function cloneGuest(guest: string): Promise<void> {
  confirmCommand(`Clone ${guest}`, ({ clone = "" }) => job("clone", ["clone"], guest, clone), [
    { name: "clone", label: "Name", required: true },
    { name: "--host", label: "Host class", placeholder: "That of the original" },
    ...(await poolField("Beside the original")),
    { name: "--down", label: "Keep it off", type: "checkbox" },
  ]);
}

export function deleteGuest(guest: string): void {
  confirmCommand(`Delete ${guest}`, () => job("delete", ["delete"], guest), [
    { name: "--disks", label: "Delete its disks", type: "checkbox" },
  ]);
}
