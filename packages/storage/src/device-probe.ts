import type { StoreState } from "./backend.ts";
import { runProbe } from "./probe-process.ts";

/** Reads the first block of each device, past the page cache. */
export async function probeDevices(nodes: readonly string[]): Promise<StoreState> {
  const states = await Promise.all(nodes.map(probeDevice));
  return states.find(({ is }) => is !== "responds") ?? { is: "responds" };
}

async function probeDevice(node: string): Promise<StoreState> {
  const output = await runProbe(node, ["dd", `if=${node}`, "iflag=direct", "bs=4096", "count=1", "status=none"]);
  if (output === undefined) return { is: "hangs", why: `${node} does not respond` };
  if (output.stdout.length > 0) return { is: "responds" };
  return { is: "lacks", why: `${node} cannot be read: ${output.stderr.trim().split(": ").at(-1)}` };
}
