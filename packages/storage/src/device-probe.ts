import type { StoreState } from "./backend.ts";
import { runProbe } from "./probe-process.ts";

interface ProbeOptions {
  readonly deadlineMs?: number | undefined;
  /** A guest may have the devices open, so one that has vanished is a loss. */
  readonly isInUse?: boolean;
}

/** Reads the first block of each device, past the page cache. */
export async function probeDevices(nodes: readonly string[], options: ProbeOptions = {}): Promise<StoreState> {
  const states = await Promise.all(nodes.map((node) => probeDevice(node, options)));
  return states.find(({ is }) => is === "hangs") ?? states.find(({ is }) => is !== "responds") ?? { is: "responds" };
}

async function probeDevice(node: string, { deadlineMs, isInUse = false }: ProbeOptions): Promise<StoreState> {
  const command = ["dd", `if=${node}`, "iflag=direct", "bs=4096", "count=1", "status=none"] as const;
  const output = await runProbe(node, command, deadlineMs);
  if (output === undefined) return { is: "hangs", why: `${node} does not respond` };
  if (output.stdout.length > 0) return { is: "responds" };
  const reason = output.stderr.trim().split(": ").at(-1) ?? "";
  const why = `${node} cannot be read: ${reason}`;
  if (/^(?:Permission denied|Operation not permitted)/.test(reason)) return { is: "unknown", why };
  return { is: reason.startsWith("No such") && !isInUse ? "lacks" : "hangs", why };
}
