import { guestLimits } from "@berth/agent/converge/new-guest-schema";
import { usage } from "./option-errors.ts";

/**
 * Reads a size such as `4G`, `4Gi` or `4 GB`. Units are powers of 1024, as in QEMU.
 * @param presentMib returns the size to which `+10G` adds; without it, that form is refused
 */
export async function parseMib(option: string, text: string, presentMib?: () => Promise<number>): Promise<number> {
  const [, plus, amount, unit = ""] = /^(\+)?(\d{1,7}(?:\.\d+)?)\s*([MGT])i?B?$/i.exec(text.trim()) ?? [];
  if (plus !== undefined && presentMib === undefined)
    throw usage(`${option} ${text} adds to a size, but there is none yet`, "Give the whole size, without the plus.");
  const typedMib = Math.ceil(Number(amount) * 1024 ** "MGT".indexOf(unit.toUpperCase()));
  const mib = typedMib + (plus === undefined ? 0 : ((await presentMib?.()) ?? 0));
  if (typedMib > 0 && mib <= guestLimits.mibMax) return mib;
  throw usage(`${option} ${text} is not a valid size`, "Give a number with M, G or T, such as 512M or 2G, up to 64T.");
}

export async function parseMemoryMib(text: string, presentMib?: () => Promise<number>): Promise<number> {
  const mib = await parseMib("--memory", text, presentMib);
  if (mib >= guestLimits.memoryMibMin) return mib;
  throw usage(`--memory ${text} is too little to boot`, `Give at least ${guestLimits.memoryMibMin}M.`);
}

export function parseCpus(text: string): number {
  const cpus = /^\d+$/.test(text) ? Number(text) : 0;
  if (cpus >= 1 && cpus <= guestLimits.cpusMax) return cpus;
  throw usage(`--cpus ${text} is not valid`, `Give a whole number from 1 to ${guestLimits.cpusMax}.`);
}

export const mibOf = (bytes: number) => Math.ceil(bytes / 1024 ** 2);
