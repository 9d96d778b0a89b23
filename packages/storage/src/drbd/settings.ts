import type { DrbdResource } from "./config.ts";

/** The options in force, each with one value per volume that sets it. */
export type RunningOptions = ReadonlyMap<string, readonly string[]>;

/** Parses `drbdsetup show --show-defaults RESOURCE`. DRBD 8.4 has no network options while it is StandAlone. */
export function parseRunningOptions(output: string): RunningOptions {
  const options = new Map<string, string[]>();
  for (const [, name = "", value = ""] of output.matchAll(/^\s*([a-z][\w-]*)\s+([^\s;"]+);/gm))
    options.set(name, [...(options.get(name) ?? []), value]);
  return options;
}

/**
 * Returns the reasons why Berth must not promote the resource. The list is empty if DRBD cannot acknowledge a write
 * that the peer lacks without Berth's knowledge.
 */
export function unsafeSettings({ peers, options }: DrbdResource, running: RunningOptions): readonly string[] {
  const reasons: string[] = [];
  if (peers.length !== 1) reasons.push(`it has ${peers.length + 1} nodes instead of 2`);
  const protocols = [options.get("protocol") ?? "C", ...(running.get("protocol") ?? [])];
  const protocol = protocols.find((name) => name.toUpperCase() !== "C");
  if (protocol !== undefined) reasons.push(`it uses protocol ${protocol} instead of C`);
  const policies = running.get("fencing") ?? [options.get("fencing")];
  if (policies.some((policy) => policy !== "resource-and-stonith"))
    reasons.push("`fencing resource-and-stonith` is not in force");
  if (!/\/drbd-fence-peer$/.test(options.get("fence-peer") ?? ""))
    reasons.push("its `fence-peer` handler is not Berth's `drbd-fence-peer`");
  return reasons;
}

/** Longest acceptable time to detect a failed peer. DRBD's defaults, 10 s plus 0.5 s, are within it. */
const linkTimeoutMaxSeconds = 15;

export function unwiseSettings({ options }: DrbdResource, running: RunningOptions): readonly string[] {
  const values = (name: string) => [options.get(name) ?? [], running.get(name) ?? []].flat();
  const notes: string[] = [];
  const refuse = (name: string, isUnwise: (value: string) => boolean, consequence: string) => {
    const value = values(name).find(isUnwise);
    if (value !== undefined) notes.push(`\`${name} ${value}\` ${consequence}: remove it`);
  };
  // Check only the configuration file, because Berth itself sets this option in the kernel during a migration.
  if (options.get("allow-two-primaries") === "yes")
    notes.push("`allow-two-primaries` lets both hosts write: remove it, as Berth sets it for each live migration");
  const keepsData = /^(?:disconnect|retry-connect)$/;
  for (const name of ["after-sb-0pri", "after-sb-1pri", "after-sb-2pri", "rr-conflict"])
    refuse(name, (policy) => !keepsData.test(policy), "lets DRBD discard the replica that is current");
  refuse("on-congestion", (policy) => policy !== "block", "acknowledges writes that the peer lacks");
  for (const name of ["disk-flushes", "md-flushes"])
    refuse(name, (value) => value === "no", "loses writes in a power cut unless the disk's cache has a battery");
  refuse("become-primary-on", () => true, "promotes a replica at boot, even a stale one");
  if (values("auto-promote").includes("yes"))
    notes.push("DRBD 9 promotes a replica for any program that opens it: set `auto-promote no`");
  const number = (name: string, fallback: number) => Number(values(name).at(-1) ?? fallback);
  const seconds = Math.max(number("ping-int", 10) + number("ping-timeout", 5) / 10, number("timeout", 60) / 10);
  if (seconds > linkTimeoutMaxSeconds)
    notes.push(`writes wait ${seconds} s when the peer fails: lower \`ping-int\`, \`ping-timeout\` and \`timeout\``);
  return notes;
}
