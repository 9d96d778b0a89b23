/** The kernel's DRBD device of a volume on this host. */
import { readdirSync } from "node:fs";
import { hostname, networkInterfaces } from "node:os";
import { setTimeout as delay } from "node:timers/promises";
import { drbdEnvironment } from "../drbd/config.ts";
import { readAttribute } from "../kernel-files.ts";
import { runTool, ToolError } from "../run-tool.ts";
import { slots, type VolumeResource } from "./drbd-resource-file.ts";

export function drbdadm(...args: readonly string[]): Promise<string> {
  return runTool(["drbdadm", ...args], { env: drbdEnvironment, package: "drbd-utils", timeoutMs: 60_000 });
}

/** Repeats a command that needs the device closed, because udev opens it for a moment after each writer. */
export async function afterUdev(command: "secondary" | "down", name: string, attempts = 20): Promise<void> {
  await drbdadm(command, name).catch(async (error: unknown) => {
    if (attempts === 1 || (error instanceof ToolError && error.exit === "timeout")) throw error;
    await delay(250);
    await afterUdev(command, name, attempts - 1);
  });
}

/** The line of /proc/drbd, such as `cs:Connected ro:Primary/Secondary ds:UpToDate/UpToDate`. Empty if it is down. */
export function replicaState({ slot }: VolumeResource): string {
  return replicaStates().get(slots.firstMinor + slot) ?? "";
}

let recentStates: ReadonlyMap<number, string> | undefined;

/** The file lists all devices, and a pass asks for each several times. A reading lasts until the event loop continues. */
function replicaStates(): ReadonlyMap<number, string> {
  if (recentStates !== undefined) return recentStates;
  const lines = (readAttribute("/proc/drbd") ?? "").matchAll(/^ *(\d+): (cs:.* ds:.*)/gm);
  recentStates = new Map([...lines].map(([, minor, state = ""]) => [Number(minor), state]));
  process.nextTick(() => {
    recentStates = undefined;
  });
  return recentStates;
}

export function deviceBytes({ slot }: VolumeResource): number {
  return 512 * Number(readAttribute(`/sys/block/drbd${slots.firstMinor + slot}/size`) ?? 0);
}

export function isInSync(resource: VolumeResource): boolean {
  return /cs:Connected .* ds:UpToDate\/UpToDate/.test(replicaState(resource));
}

/** A direct cable without a carrier may leave its interface without an address. */
export function hasLinkAddress({ nodes }: VolumeResource): boolean {
  const address = nodes.find(({ name }) => name === hostname())?.address;
  return Object.values(networkInterfaces()).some((all) => all?.some((each) => each.address === address));
}

/** Without the address of its link, `drbdadm up` does nothing at all. The disk is then attached alone. */
export async function attachAndConnect(resource: VolumeResource): Promise<void> {
  const { name, slot } = resource;
  const isDown = replicaState(resource) === "";
  await drbdadm(isDown ? "up" : "adjust", name).catch(async (error: unknown) => {
    if (!isDown || hasLinkAddress(resource) || replicaState(resource) !== "") throw error;
    await drbdsetup("new-resource", name);
    await drbdsetup("new-minor", name, String(slots.firstMinor + slot), "0");
    await drbdadm("attach", name);
  });
}

/** Changes no other option. @param bytesPerSecond undefined restores the rates of the resource file */
export async function limitResync({ slot }: VolumeResource, bytesPerSecond = 100 * 2 ** 20): Promise<void> {
  const kib = Math.max(250, Math.floor(bytesPerSecond / 1024));
  const rates = [`--c-max-rate=${kib}k`, `--c-min-rate=${Math.min(kib, 10_240)}k`];
  await drbdsetup("disk-options", String(slots.firstMinor + slot), ...rates);
}

function drbdsetup(...args: readonly string[]): Promise<string> {
  return runTool(["drbdsetup", ...args], { package: "drbd-utils", timeoutMs: 60_000 });
}

/** Counts every configured resource, also a handwritten one that is down, and every port that is in use. */
export async function findTakenSlots(): Promise<number[]> {
  const dump = await drbdadm("--dry-run", "dump-xml", "all").catch((error: unknown) => {
    if (error instanceof ToolError && error.output.includes("no resources defined")) return "";
    throw error;
  });
  const numbers = (text: string, pattern: RegExp, radix = 10) =>
    [...text.matchAll(pattern)].map(([, digits = ""]) => Number.parseInt(digits, radix));
  const sockets = ["tcp", "tcp6"].map((table) => readAttribute(`/proc/net/${table}`)).join("\n");
  const ports = [...numbers(dump, /port="(\d+)"/g), ...numbers(sockets, /^ *\d+: \w+:(\w+) \S+ 0A /gm, 16)];
  const minors = [...numbers(dump, /minor="(\d+)"/g), ...numbers(readdirSync("/sys/block").join(" "), /drbd(\d+)/g)];
  return [...ports.map((port) => port - slots.firstPort), ...minors.map((minor) => minor - slots.firstMinor)];
}
