/**
 * Reports storage on which a partitioned host can corrupt a guest's disks. Such a host pauses its guests, but its
 * kernel delivers their pending writes whenever the storage is reachable again: only a reset of the host or a fence
 * prevents that.
 */
import { type GuestDisk, guestDisks, parseXmlWithOffsets, positionInSpec } from "@berth/domain-xml";
import { type Diagnostic, type EnvironmentPromise, type GuestPromise, isManagedType } from "@berth/model";
import type { AgentConfig } from "@berth/runtime/config/agent-config";
import { diskFenceFault, diskFenceOf, programFault } from "@berth/runtime/config/disk-fence";
import { FenceCoverage, type FencedDisk, isOnScsiUnits } from "@berth/storage";
import { type CheckContext, effectiveDefinition } from "./effective-definition.ts";
import { fencedDisk } from "./fenced-disks.ts";
import { promisedDefinition } from "./promised-definition.ts";
import { guestRule } from "./promised-guests.ts";
import { originalOf } from "./unchanged-promises.ts";
import { hasLocks, lateWriteStoppers, type ProtectionSettings } from "./write-protection.ts";

export const storageFindingCodes: ReadonlySet<string> = new Set([
  "DISK_UNSAFE_CACHE",
  "DISK_NO_FENCE",
  "DISK_FENCE_UNUSABLE",
]);

interface Settings extends ProtectionSettings, Pick<AgentConfig, "guestDefaults" | "guestRules"> {
  readonly self?: string;
}

interface Fault {
  readonly index: number;
  readonly finding: Pick<Diagnostic, "severity" | "code" | "message" | "disk">;
}

/** The findings that can refuse a pushed policy. Without a fence, only a guest with an unsafe cache can have one. */
export function storageErrors(
  promises: readonly EnvironmentPromise[],
  agent: Settings,
  host: CheckContext,
): readonly Diagnostic[] {
  const hasFence = agent.fencing !== undefined || diskFenceFault(agent.diskFence) !== undefined;
  const hasUnsafeCache = (promise: EnvironmentPromise) =>
    promise.kind === "guest" && promisedDefinition(promise).disks.some(({ cache }) => cache === "unsafe");
  return storageFindings(hasFence ? promises : promises.filter(hasUnsafeCache), agent, true, host).filter(
    ({ severity }) => severity === "error",
  );
}

/** Returns at most one finding per code and guest. Outside a fleet (`isMember` is false) there is no failover. */
export function storageFindings(
  promises: readonly EnvironmentPromise[],
  agent: Settings,
  isMember: boolean,
  host: CheckContext,
  sources: ReadonlyMap<string, string> = new Map(),
): readonly Diagnostic[] {
  const coverage = new FenceCoverage(agent.fencing, agent.self, host);
  const commandFault = diskFenceFault(agent.diskFence);
  const agentFaults = new Map(agent.fencing?.devices.map((device) => [device.name, programFault(device.agent)]));
  return promises.flatMap((promise) => {
    const { spec } = promise.resources;
    if (promise.kind !== "guest" || spec?.xml === "" || promise.state === "delete") return [];
    if (spec === undefined && isManagedType(promise.type)) return [];
    if (guestRule(promise, agent).rule.mode !== "quorum") return [];
    const disks = effectiveDefinition(promise, host).disks.map((disk) => ({ disk, ...fencedDisk(disk, host) }));
    const faults = [
      unsafeCache(promise, disks),
      isMember ? noFence(promise, disks, agent, coverage) : undefined,
      isMember ? unusableFence(promise, disks, agent, { coverage, commandFault, agentFaults }) : undefined,
    ];
    return faults.flatMap((fault): Diagnostic[] => {
      if (fault === undefined) return [];
      // An error would refuse a policy that release 0.3.0 accepts, since that checks only env_spec.
      if (spec === undefined)
        return [{ ...fault.finding, severity: "warning", guest: promise.name, position: promise.position }];
      const position = positionInSpec(spec, diskOffsets(promise)[fault.index] ?? 0, (file) => sources.get(file));
      return [{ ...fault.finding, guest: promise.name, position }];
    });
  });
}

const offsets = new WeakMap<GuestPromise, readonly number[]>();

/** Cached, because a finding such as DISK_NO_FENCE usually concerns every guest of a fleet. */
function diskOffsets(promise: GuestPromise): readonly number[] {
  const known = offsets.get(originalOf(promise));
  if (known !== undefined) return known;
  const placed = parseXmlWithOffsets(promise.resources.spec?.xml ?? "");
  const found = placed.ok ? guestDisks(placed.root).map(({ offset }) => offset) : [];
  offsets.set(originalOf(promise), found);
  return found;
}

type Disks = readonly (FencedDisk & { readonly disk: GuestDisk })[];

function describe({ disk, backend }: Disks[number]): string {
  return backend.name === "unknown" ? `${disk.place} (unknown storage, assumed to be shared)` : disk.place;
}

function unsafeCache({ name }: GuestPromise, disks: Disks): Fault | undefined {
  const index = disks.findIndex(({ disk, backend }) => disk.cache === "unsafe" && backend.shared);
  const found = disks[index];
  if (found === undefined) return undefined;
  const message =
    `${name} has cache='unsafe' on ${describe(found)}, which is shared: writes from before a failover can reach the disk after it; ` +
    "use cache='none', or mode=gossip if its data does not matter";
  return { index, finding: { severity: "error", code: "DISK_UNSAFE_CACHE", message, disk: found.disk.place } };
}

function noFence({ name }: GuestPromise, disks: Disks, agent: Settings, coverage: FenceCoverage): Fault | undefined {
  const index = disks.findIndex(
    (each) =>
      each.disk.exclusive && each.backend.writesOutliveQemu && lateWriteStoppers(each, agent, coverage).length === 0,
  );
  const found = disks[index];
  if (found === undefined) return undefined;
  const { cache } = found.disk;
  const cached = cache === undefined || cache === "writeback" ? ", especially with cache='writeback'" : "";
  const risk = hasLocks(found)
    ? "locks keep a second writer out and refuse a frozen guest's late writes, but if it has to be killed"
    : `locks on ${found.backend.name} storage may not keep a second writer out, and if its host loses peers and storage at once`;
  const releasers = coverage.lockReleasers([found]);
  const useless = (agent.fencing?.devices ?? []).map((device) =>
    releasers.includes(device) ? `${device.name} only frees locks; ` : `${device.name} does not cover this disk; `,
  );
  const { device } = found.location;
  const reservations = device !== undefined && isOnScsiUnits(device) ? "`scsi_reservations`, " : "";
  const message =
    `${name} writes to ${describe(found)}: ${risk}, its last writes can land after a failover${cached}; ` +
    `${useless.join("")}remove \`watchdog: none\`, or set up ${reservations}power fencing or \`disk_fence\``;
  return { index, finding: { severity: "warning", code: "DISK_NO_FENCE", message, disk: found.disk.place } };
}

interface Fences {
  readonly coverage: FenceCoverage;
  readonly commandFault: string | undefined;
  readonly agentFaults: ReadonlyMap<string, string | undefined>;
}

/** A fence that cannot work would otherwise be noticed only when a host is lost, and would keep the guest off. */
function unusableFence({ name }: GuestPromise, disks: Disks, agent: Settings, fences: Fences): Fault | undefined {
  const written = disks.filter(({ disk }) => disk.exclusive);
  const [problem] = (written.length > 0 ? written : [undefined]).flatMap(
    (disk) => fenceProblem(disk, agent, fences) ?? [],
  );
  if (problem === undefined) return undefined;
  return { index: 0, finding: { severity: "error", code: "DISK_FENCE_UNUSABLE", message: `${name} ${problem}` } };
}

function fenceProblem(disk: FencedDisk | undefined, { diskFence, self }: Settings, fences: Fences): string | undefined {
  const { coverage, commandFault, agentFaults } = fences;
  if (commandFault !== undefined)
    return `cannot start here after a failover: disk_fence: ${commandFault}; install the command, or change the setting`;
  const levels = coverage.levels(disk);
  if (levels.length === 0 || diskFenceOf(diskFence) === "command") return undefined;
  const faults = levels.map((level) => level.flatMap(({ name }) => agentFaults.get(name) ?? [])[0]);
  if (!faults.includes(undefined))
    return `cannot start here after a failover: ${faults[0]}; install fence-agents, or change \`fencing\``;
  if (self !== undefined && coverage.levels(disk, self).length === 0)
    return `cannot fail over from this host: no fence device for its disks lists ${self}; add it to \`fencing\` on every host`;
  return undefined;
}
