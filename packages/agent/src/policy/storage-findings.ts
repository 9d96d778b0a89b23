/**
 * Reports storage on which a partitioned host can corrupt a guest's disks. Such a host pauses its guests, but its kernel delivers their
 * pending writes whenever the storage is reachable again: only a reset of the host or a fence prevents that.
 */
import { type GuestDisk, guestDisks, parseXmlWithPlaces, placeInSpec } from "@berth/domain-xml";
import type { Diagnostic, EnvironmentPromise, GuestPromise } from "@berth/model";
import type { AgentConfig } from "@berth/runtime/config/agent-config";
import { diskFenceFault } from "@berth/runtime/config/disk-fence";
import { classifyDisk, type DiskHost, type StorageBackend } from "@berth/storage";
import { promisedDefinition } from "./promised-definition.ts";
import { guestRule } from "./promised-guests.ts";

export const storageFindingCodes: ReadonlySet<string> = new Set([
  "DISK_UNSAFE_CACHE",
  "DISK_NO_FENCE",
  "DISK_FENCE_UNUSABLE",
]);

interface Fault {
  readonly index: number;
  readonly finding: Pick<Diagnostic, "severity" | "code" | "message">;
}

/**
 * For guests in quorum mode: at most one finding per code and guest, at the first disk concerned.
 *
 * @param isMember this host belongs to a fleet: without one there is no failover
 */
export function storageFindings(
  promises: readonly EnvironmentPromise[],
  agent: Pick<AgentConfig, "guestDefaults" | "guestRules" | "watchdog" | "diskFence">,
  isMember: boolean,
  host: DiskHost,
  sources: ReadonlyMap<string, string> = new Map(),
): readonly Diagnostic[] {
  const unusable = isMember ? diskFenceFault(agent.diskFence) : undefined;
  const isFenced = agent.watchdog !== "" || agent.diskFence !== "none";
  return promises.flatMap((promise) => {
    const { spec } = promise.resources;
    if (promise.kind !== "guest" || spec === undefined || spec.xml === "" || promise.state === "delete") return [];
    if (guestRule(promise, agent).rule.mode !== "quorum") return [];
    const disks = promisedDefinition(promise).disks.map((disk) => ({
      disk,
      backend: classifyDisk(disk, host).backend,
    }));
    const faults = [
      unsafeCache(promise, disks),
      isMember && !isFenced ? noFence(promise, disks) : undefined,
      unusable === undefined ? undefined : unusableFence(promise, unusable),
    ];
    return faults.flatMap((fault) => {
      if (fault === undefined) return [];
      const placed = parseXmlWithPlaces(spec.xml);
      const offset = (placed.ok ? guestDisks(placed.root)[fault.index]?.offset : undefined) ?? 0;
      return [{ ...fault.finding, position: placeInSpec(spec, offset, (file) => sources.get(file)) }];
    });
  });
}

type Disks = readonly { readonly disk: GuestDisk; readonly backend: StorageBackend }[];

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
  return { index, finding: { severity: "error", code: "DISK_UNSAFE_CACHE", message } };
}

function noFence({ name }: GuestPromise, disks: Disks): Fault | undefined {
  const index = disks.findIndex(({ disk, backend }) => disk.exclusive && backend.writesOutliveQemu);
  const found = disks[index];
  if (found === undefined) return undefined;
  const { cache } = found.disk;
  const cached = cache === undefined || cache === "writeback" ? ", especially with cache='writeback'" : "";
  const message = `${name} writes to ${describe(found)}: if its host loses peers and storage at once, its last writes can land after a failover${cached}; set up a watchdog device or \`disk_fence\``;
  return { index, finding: { severity: "warning", code: "DISK_NO_FENCE", message } };
}

/** Otherwise this would show only when a host is lost, and keep the guest off. */
function unusableFence({ name }: GuestPromise, fault: string): Fault {
  const message = `${name} cannot start here after a failover: disk_fence: ${fault}; install the command, or change the setting`;
  return { index: 0, finding: { severity: "error", code: "DISK_FENCE_UNUSABLE", message } };
}
