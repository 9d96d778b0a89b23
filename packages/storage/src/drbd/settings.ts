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
export function unsafeSettings(resource: DrbdResource, running: RunningOptions): readonly string[] {
  const { peers, options } = resource;
  const reasons: string[] = [];
  if (peers.length !== 1) reasons.push(`it has ${peers.length + 1} nodes instead of 2`);
  const protocol = valuesOf("protocol", resource, running).find((name) => name.toUpperCase() !== "C");
  if (protocol !== undefined) reasons.push(`it uses protocol ${protocol} instead of C`);
  const policies = running.get("fencing") ?? [options.get("fencing")];
  if (policies.some((policy) => policy !== "resource-and-stonith"))
    reasons.push("`fencing resource-and-stonith` is not in force");
  if (!hasBerthsHandler(resource)) reasons.push("its `fence-peer` handler is not Berth's `drbd-fence-peer`");
  return reasons;
}

export function hasBerthsHandler({ options }: DrbdResource): boolean {
  return /\/drbd-fence-peer$/.test(options.get("fence-peer") ?? "");
}

function valuesOf(name: string, { options }: DrbdResource, running: RunningOptions): readonly string[] {
  return [options.get(name) ?? [], running.get(name) ?? []].flat();
}

/** The number of nodes that DRBD 9's running quorum setting requires, or 0. */
function quorumSize({ peers }: DrbdResource, running: RunningOptions): number {
  const [value] = running.get("quorum") ?? [];
  const nodes = peers.length + 1;
  return value === "majority" ? Math.floor(nodes / 2) + 1 : value === "all" ? nodes : Number(value) || 0;
}

/** Whether DRBD acknowledges writes only with a majority of its nodes, and can lose one. LINSTOR sets this up. */
export function usesQuorum(resource: DrbdResource, running: RunningOptions): boolean {
  const [needed, nodes] = [quorumSize(resource, running), resource.peers.length + 1];
  const isAll = (name: string, value: RegExp) => valuesOf(name, resource, running).every((each) => value.test(each));
  // A numeric quorum counts only the nodes that have a disk.
  const voters = running.get("quorum")?.[0] === "majority" ? nodes : resource.replicas.length;
  return (
    needed > voters / 2 &&
    needed < voters &&
    resource.replicas.length > 1 &&
    isAll("protocol", /^c$/i) &&
    isAll("on-congestion", /^block$/)
  );
}

export function linkTimeoutSeconds(resource: DrbdResource, running: RunningOptions): number {
  const number = (name: string, fallback: number) =>
    Math.max(0, ...valuesOf(name, resource, running).map(Number)) || fallback;
  return Math.max(number("ping-int", 10) + number("ping-timeout", 5) / 10, number("timeout", 60) / 10);
}

/** Longest acceptable time to detect a failed peer. DRBD's defaults, 10 s plus 0.5 s, are within it. */
const linkTimeoutMaxSeconds = 15;

export function unwiseSettings(resource: DrbdResource, running: RunningOptions): readonly string[] {
  const values = (name: string) => valuesOf(name, resource, running);
  const isManaged = !usesQuorum(resource, running);
  const notes: string[] = [];
  const refuse = (name: string, isUnwise: (value: string) => boolean, consequence: string) => {
    const value = values(name).find(isUnwise);
    if (value !== undefined) notes.push(`\`${name} ${value}\` ${consequence}: remove it`);
  };
  // Check only the configuration file, because Berth itself sets this option in the kernel during a migration.
  if (isManaged && resource.options.get("allow-two-primaries") === "yes")
    notes.push("`allow-two-primaries` lets both hosts write: remove it, as Berth sets it for each live migration");
  if (!isManaged && !values("allow-two-primaries").includes("yes"))
    notes.push("its guest cannot migrate live: set `allow-two-primaries yes` for a migration or a drain");
  if (!isManaged && values("auto-promote").includes("no"))
    notes.push("Berth leaves its promotion to DRBD, so its guest cannot fail over: set `auto-promote yes`");
  if (quorumSize(resource, running) > resource.peers.length)
    notes.push(
      "its `quorum` needs every node, so the survivor of a failure cannot write: add a diskless third node with `quorum majority`, or set `quorum off`",
    );
  const { length: replicas } = resource.replicas;
  const replicasFor = (value: string) =>
    ({ all: replicas, majority: Math.floor(replicas / 2) + 1 })[value] ?? Number(value);
  if (!isManaged)
    refuse(
      "quorum-minimum-redundancy",
      (value) => replicasFor(value) >= replicas,
      "needs every replica, so the survivor of a failure cannot write",
    );
  const keepsData = /^(?:disconnect|retry-connect)$/;
  for (const name of ["after-sb-0pri", "after-sb-1pri", "after-sb-2pri", "rr-conflict"])
    refuse(name, (policy) => !keepsData.test(policy), "lets DRBD discard the replica that is current");
  refuse("on-congestion", (policy) => policy !== "block", "acknowledges writes that the peer lacks");
  for (const name of ["disk-flushes", "md-flushes"])
    refuse(name, (value) => value === "no", "loses writes in a power cut unless the disk's cache has a battery");
  refuse("become-primary-on", () => true, "promotes a replica at boot, even a stale one");
  if (isManaged && values("auto-promote").includes("yes"))
    notes.push("DRBD 9 promotes a replica for any program that opens it: set `auto-promote no`");
  const seconds = linkTimeoutSeconds(resource, running);
  if (seconds > linkTimeoutMaxSeconds)
    notes.push(`writes wait ${seconds} s when the peer fails: lower \`ping-int\`, \`ping-timeout\` and \`timeout\``);
  return notes;
}
