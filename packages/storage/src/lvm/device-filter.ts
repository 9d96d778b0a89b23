/** LVM finds a group by its name on any device, so a guest's own group could hide the host's, or take its place. */
import { readdirSync, statSync } from "node:fs";
import { attempt } from "../kernel-files.ts";
import { runTool, ToolError } from "../run-tool.ts";
import { guestDevices, linksTo } from "./guest-devices.ts";

export const lvmTool = { package: "lvm2", env: { LVM_SUPPRESS_FD_WARNINGS: "1" } };

/** Returns the `--config` option with these settings and a filter that hides guests' disks, unless it would be empty. */
export async function configWithoutGuests(...settings: readonly string[]): Promise<readonly string[]> {
  const nodes = await guestDevices();
  const all = nodes.size === 0 ? settings : [...settings, await filterSetting(nodes)];
  return all.length === 0 ? [] : [`--config=${all.join(" ")}`];
}

async function filterSetting(nodes: ReadonlySet<string>): Promise<string> {
  // The setting replaces the host's filter, so it must repeat that.
  const own = await hostFilter();
  // LVM uses a device if the filter accepts any one of its names.
  const names = [...nodes, ...(own === undefined ? [] : linksTo(nodes))];
  const rejections = names.map((name) => JSON.stringify(`r|^${name.replaceAll(/[^\w/-]/g, "\\$&")}$|`));
  return `devices/filter=[${[...rejections, own ?? []].flat().join(",")}]`;
}

let known: { readonly stamp: string; readonly patterns: string | undefined } | undefined;

/** Asks LVM again only after one of its configuration files has changed. */
async function hostFilter(): Promise<string | undefined> {
  const directory = process.env.LVM_SYSTEM_DIR ?? "/etc/lvm";
  const files = (attempt(() => readdirSync(directory)) ?? []).filter((name) => name.endsWith(".conf"));
  const stamp = files.map((name) => attempt(() => statSync(`${directory}/${name}`).ctimeMs)).join();
  if (known?.stamp !== stamp) known = { stamp, patterns: await readHostFilter() };
  return known.patterns;
}

/** Returns the patterns in LVM's syntax, or undefined if they accept everything. This reads no device. */
async function readHostFilter(): Promise<string | undefined> {
  const command = ["lvm", "config", "--typeconfig=full", "devices/filter"] as const;
  const text = await runTool(command, { ...lvmTool, timeoutMs: 30_000 }).catch((error: unknown) => {
    // The caller's own command finds that LVM is not installed.
    if (error instanceof ToolError && error.summary.includes("ENOENT")) return "";
    throw error;
  });
  const patterns = /^\s*filter=\[?(".*")]?$/m.exec(text)?.[1];
  return patterns === '"a|.*|"' ? undefined : patterns;
}
