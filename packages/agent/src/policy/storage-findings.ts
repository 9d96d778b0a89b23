/**
 * What a guest's storage cannot give when its host is cut off, said before that happens. A host without peers and storage is paused, but what its kernel has
 * taken over from the guest is sent whenever the storage is back: only a reset of the host, or a server that refuses it, prevents that.
 */
import { type GuestDisk, guestDisks, parseXmlWithPlaces, placeInSpec } from "@berth/domain-xml";
import type { Diagnostic, EnvironmentPromise, GuestPromise } from "@berth/model";
import type { AgentConfig } from "@berth/runtime/config/agent-config";
import { diskFenceFault } from "@berth/runtime/config/disk-fence";
import { type DiskHost, diskHost, diskIdentity, type StorageKind } from "@berth/storage/disk-identity";
import { readMounts } from "@berth/storage/mounts";
import { promisedDefinition } from "./promised-definition.ts";
import { guestRule } from "./promised-guests.ts";

/** Codes of {@link storageFindings}. */
export const storageFindingCodes: ReadonlySet<string> = new Set([
  "DISK_UNSAFE_CACHE",
  "DISK_NO_FENCE",
  "DISK_FENCE_UNUSABLE",
]);

/** Where the kernel is the client and the server does not refuse a host that is gone. */
const sendsOn: ReadonlySet<StorageKind> = new Set(["kernel-client", "nfs3"]);

/** One of a guest's disks that is at fault, by its number. */
interface Fault {
  readonly index: number;
  readonly finding: Pick<Diagnostic, "severity" | "code" | "message">;
}

/**
 * Of guests that are never to run twice. One finding of a kind for each guest, at its first such disk.
 *
 * @param isMember this host belongs to a fleet: without one there is no takeover to be late for
 */
export function storageFindings(
  promises: readonly EnvironmentPromise[],
  agent: Pick<AgentConfig, "guestDefaults" | "guestRules" | "watchdog" | "diskFence">,
  isMember: boolean,
  sources: ReadonlyMap<string, string> = new Map(),
  host: DiskHost = diskHost(readMounts()),
): readonly Diagnostic[] {
  const unusable = isMember ? diskFenceFault(agent.diskFence) : undefined;
  const isFenced = agent.watchdog !== "" || agent.diskFence !== "none";
  return promises.flatMap((promise) => {
    const { spec } = promise.resources;
    if (promise.kind !== "guest" || spec === undefined || spec.xml === "" || promise.state === "delete") return [];
    if (guestRule(promise, agent).rule.mode !== "quorum") return [];
    const disks = promisedDefinition(promise).disks.map((disk) => ({ disk, kind: diskIdentity(disk, host).kind }));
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

type Placed = readonly { readonly disk: GuestDisk; readonly kind: StorageKind }[];

function unsafeCache({ name }: GuestPromise, disks: Placed): Fault | undefined {
  const index = disks.findIndex(({ disk, kind }) => disk.cache === "unsafe" && kind !== "local");
  const place = disks[index]?.disk.place;
  if (place === undefined) return undefined;
  const message =
    `${name} has cache='unsafe' on ${place}, which other hosts reach too: what it wrote before a takeover can be written after it; ` +
    "use cache='none', or mode=gossip if its data does not matter";
  return { index, finding: { severity: "error", code: "DISK_UNSAFE_CACHE", message } };
}

function noFence({ name }: GuestPromise, disks: Placed): Fault | undefined {
  const index = disks.findIndex(({ disk, kind }) => disk.exclusive && sendsOn.has(kind));
  const found = disks[index];
  if (found === undefined) return undefined;
  const { place, cache } = found.disk;
  const remedy =
    found.kind === "nfs3"
      ? "mount it with NFSv4, or set up a watchdog device or `disk_fence`"
      : "set up a watchdog device or `disk_fence`";
  const cached = cache === undefined || cache === "writeback" ? ", all the more as its cache is writeback" : "";
  const message = `${name} writes on ${place}: if its host loses peers and storage at once, its last writes can land after a takeover${cached}; ${remedy}`;
  return { index, finding: { severity: "warning", code: "DISK_NO_FENCE", message } };
}

/** Found out when a host is lost, it would keep the guest off. */
function unusableFence({ name }: GuestPromise, fault: string): Fault {
  const message = `${name} cannot start here after a takeover: disk_fence: ${fault}; put the command there, or change the setting`;
  return { index: 0, finding: { severity: "error", code: "DISK_FENCE_UNUSABLE", message } };
}
