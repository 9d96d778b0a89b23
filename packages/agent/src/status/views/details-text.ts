import { formatBytes, formatDuration } from "@berth/model";
import type { GuestDetails, Hardware } from "../../guests/guest-calls.ts";

/** The details of a guest as labelled lines, for the terminal and the status page alike. */
export function detailRows(
  details: GuestDetails | { readonly unknown: string },
): readonly (readonly [label: string, text: string])[] {
  if ("unknown" in details) return [["Hardware", `unknown, because ${details.unknown}`]];
  const { host, uptime_seconds: uptime, cpu_percent: busy, memory_used_bytes: used, next_start: next } = details;
  const uses = new Map([
    ["CPUs", busy === undefined ? "" : `, ${busy}% busy`],
    ["Memory", used === undefined ? "" : `; its process occupies ${formatBytes(used)}`],
    ...details.disks.map((disk) => [diskLabel(disk), diskUse(disk)] as const),
  ]);
  const [now, later] = [partsOf(details), partsOf(next ?? details)];
  const rows = [...new Set([...now.keys(), ...later.keys()])].map((label) => {
    const pending = now.get(label) === later.get(label) ? "" : ` (at the next start: ${later.get(label) ?? "none"})`;
    return [label, `${now.get(label) ?? "none"}${uses.get(label) ?? ""}${pending}`] as const;
  });
  return uptime === undefined ? rows : [["Uptime", `${formatDuration(uptime)} on ${host}`], ...rows];
}

type Disk = Hardware["disks"][number];

const diskLabel = ({ device, target }: Disk) => `${device === "cdrom" ? "Drive" : "Disk"} ${target}`;

function diskUse({ size_bytes: size, used_bytes: used }: Disk): string {
  return `${size === undefined ? "" : `, ${formatBytes(size)}`}${used === undefined ? "" : `, ${formatBytes(used)} allocated`}`;
}

function partsOf({ vcpus, memory_bytes, disks, nics }: Hardware): ReadonlyMap<string, string> {
  return new Map([
    ["CPUs", String(vcpus)],
    ["Memory", formatBytes(memory_bytes)],
    ...disks.map((disk) => [diskLabel(disk), disk.source ?? "empty"] as const),
    ...nics.map(({ mac, type, source }, index) => [`NIC ${index + 1}`, `${mac} on ${type} ${source}`.trim()] as const),
  ]);
}
