import { existsSync } from "node:fs";
import type { StoreState } from "./backend.ts";
import { probeByCommand } from "./store-command.ts";

/** Reads the first block of each device, bypassing the page cache. */
export async function probeDevices(nodes: readonly string[], deadlineMs?: number): Promise<StoreState> {
  if (nodes.length === 0) return { is: "unknown", why: "its devices are not known" };
  const states = await Promise.all(nodes.map((node) => probeDevice(node, deadlineMs)));
  return states.find(({ is }) => is === "hangs") ?? states.find(({ is }) => is !== "responds") ?? { is: "responds" };
}

/** A missing device counts as hanging, because Fibre Channel removes a device whose paths stay down. */
async function probeDevice(node: string, deadlineMs: number | undefined): Promise<StoreState> {
  if (!existsSync(node)) return { is: "hangs", why: `${node} has disappeared` };
  const command = ["dd", `if=${node}`, "iflag=direct", "bs=4096", "count=1", "status=none"] as const;
  return probeByCommand({ key: node, path: node, command }, deadlineMs);
}
