import { readdirSync, readlinkSync } from "node:fs";
import { basename } from "node:path";
import { attempt, readAttribute } from "../kernel-files.ts";
import { readMounts } from "../mounts.ts";

/** A live user could still act on a completed write. A killed process cannot, even while it waits in the kernel. */
export function hasLiveUser(devices: readonly string[]): boolean {
  const nodes = new Set(devices);
  if (devices.some((node) => entriesOf(`/sys/block/${basename(node)}/holders`).length > 0)) return true;
  if (readMounts().some(({ source }) => nodes.has(source))) return true;
  const hasOpen = (pid: string) =>
    entriesOf(`/proc/${pid}/fd`).some((fd) => nodes.has(attempt(() => readlinkSync(`/proc/${pid}/fd/${fd}`)) ?? ""));
  return readdirSync("/proc").some((pid) => /^\d+$/.test(pid) && hasOpen(pid) && !isKilled(pid));
}

function entriesOf(directory: string): readonly string[] {
  return attempt(() => readdirSync(directory)) ?? [];
}

const sigkillBit = 1n << 8n;

function isKilled(pid: string): boolean {
  const status = readAttribute(`/proc/${pid}/status`);
  if (status === undefined) return true;
  const pending = [...status.matchAll(/^(?:SigPnd|ShdPnd):\s*(\w+)/gm)];
  return pending.some(([, mask]) => (BigInt(`0x${mask}`) & sigkillBit) !== 0n);
}
