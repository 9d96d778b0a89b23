/** Finds what an earlier guest has left under a name. */
import { type GuestId, type HostId, versionHost } from "@berth/claims";
import { guestDisks, parseXml, volumeNameIn } from "@berth/domain-xml";
import { isSharedPath } from "@berth/host-policy/shared-path";
import { defaultPlannerSettings } from "@berth/planner";
import { isFound } from "@berth/records/disks";
import type { RecordedDisk, StateRecord, StoredRecord } from "@berth/records/state-record";
import type { DiskSource, InspectedDisk } from "@berth/storage";
import { promiseOf } from "../../core/tasks.ts";
import type { GuestRequest, GuestResponse } from "../../guests/guest-calls.ts";
import { guestHosts, inspect, reachableHosts, type TaskDependencies } from "../shared/task-context.ts";

/** Returns the disks on which a new guest of this name would start here instead of its own. */
export async function keptDisks(
  deps: TaskDependencies,
  { guest, isBuilt, isRelayed }: GuestRequest<"keptDisks">,
): Promise<GuestResponse<"keptDisks">> {
  if (!deps.hypervisors.hasMemory()) return { recorded: [], files: [] };
  await recordRemoval(deps, guest);
  // The answer does not depend on this record, so a failure to make it is ignored.
  if (!isRelayed) await recordMissedDeletion(deps, guest).catch(() => {});
  const [record, named] = [deps.records.get(guest), deps.startCheck.guestsNamed(guest)];
  const others = named.filter((each) => each.record !== record);
  const otherDisks = await Promise.all(
    others.map((each) => (each.record ? remainingDisks(deps, each.record) : each.disks)),
  );
  return {
    recorded: named.some((each) => each.record === record) && record ? await remainingDisks(deps, record) : [],
    hasRecord: record !== undefined,
    displaced: otherDisks.flat(),
    files: isBuilt ? await builtFiles(deps, guest) : [],
  };
}

/** Records a removed guest at its home. The recorder cannot see that a pool's volume is gone, so this tells it. */
async function recordRemoval(deps: TaskDependencies, guest: GuestId): Promise<void> {
  const record = deps.records.get(guest);
  if (record?.host !== versionHost(deps.home.self)) return;
  // The recorder reports its own failures.
  await promiseOf(deps.recorder.machine.home.record(guest, await deletedVolumes(deps, record))).catch(() => {});
}

/** Records a deletion that this host has missed, if the home can no longer report it and the disks are gone. */
async function recordMissedDeletion(deps: TaskDependencies, guest: GuestId): Promise<void> {
  const record = deps.records.get(guest);
  if (record?.extension?.off !== "removed" || !(await isHomeLost(deps, record))) return;
  await recordDeletion(deps, guest);
}

async function isHomeLost(deps: TaskDependencies, record: StoredRecord): Promise<boolean> {
  const home = homeOf(deps, record);
  if (home === undefined) return true;
  if (home === deps.home.self) return !record.applied;
  if (!reachableHosts(deps).includes(home)) return false;
  const request = { guest: record.guest, isBuilt: false, isRelayed: true };
  return (await deps.rpc.call(home, "keptDisks", request)).hasRecord === false;
}

function homeOf(deps: TaskDependencies, record: StateRecord): HostId | undefined {
  return guestHosts(deps).find((host) => versionHost(host) === record.host);
}

/** Records that this host has deleted a guest's disks, even if the guest's home was wiped or has left the fleet. */
export async function recordDeletion(deps: TaskDependencies, guest: GuestId): Promise<void> {
  if (guest.includes("/")) {
    const former = deps.backups.formerGuest(guest);
    // A displaced guest has no record of its own that could change.
    return former?.state === "removed" ? recordDeletion(deps, former.name) : undefined;
  }
  const record = deps.records.get(guest);
  if (record === undefined || (record.applied && record.host === versionHost(deps.home.self)))
    return recordRemoval(deps, guest);
  await promiseOf(deps.recorder.machine.home.recordDeletion(guest, await deletedVolumes(deps, record)));
}

/** A disk counts as remaining if its storage does not respond or is not mounted, or if its host cannot be asked. */
export async function remainingDisks(deps: TaskDependencies, record: StateRecord): Promise<string[]> {
  const home = homeOf(deps, record);
  const isHome = home === deps.home.self;
  const remains = async ({ source, shared }: RecordedDisk) => {
    if (home !== undefined && !reachableHosts(deps).includes(home)) return true;
    if (!isHome && !shared && home !== undefined)
      return (await deps.rpc.call(home, "hostHas", { kind: "file", name: source.place })).has;
    const [here] = (await inspect(deps, [source])) as [InspectedDisk];
    return isFound(here) || (isHome && here.mount !== (record.extension?.mounts?.[source.place] ?? here.mount));
  };
  const deleted = await deletedVolumes(deps, record);
  const disks = record.disks.filter(({ source }) => !deleted.includes(source.place));
  const verdicts = await Promise.all(disks.map((disk) => remains(disk).catch(() => true)));
  const remaining = disks.flatMap(({ source }, index) => (verdicts[index] ? source.place : []));
  // Another host may have missed the home's record of a deletion.
  const { detached = [], unopened = [] } = record.extension ?? {};
  const isKeptByDeletion = (place: string) => detached.includes(place) || unopened.includes(place);
  return !isHome && remaining.length < record.disks.length && remaining.every(isKeptByDeletion) ? [] : remaining;
}

async function deletedVolumes(deps: TaskDependencies, { xml, host, disks }: StateRecord): Promise<readonly string[]> {
  const isDeleted = async (source: DiskSource) => {
    const volume = deps.pools.volumeAt(source);
    const volumes = volume && deps.pools.volumes(volume.pool);
    if (volume && volumes?.capabilities.isListedEverywhere) return !(await volumes.list()).includes(volume.name);
    // The deletion of a replicated volume removes its resource file, which the guest's last host must have had.
    const hadResource = source.type === "block" && volumeNameIn(source.place) && host === versionHost(deps.home.self);
    return hadResource && volume === undefined && !(await inspect(deps, [source])).some(isFound);
  };
  const parse = parseXml(xml);
  const sources = parse.ok && disks.length > 0 ? guestDisks(parse.root) : [];
  const verdicts = await Promise.all(sources.map((source) => isDeleted(source).catch(() => false)));
  return sources.flatMap(({ place }, index) => (verdicts[index] ? place : []));
}

/** A first start that has to create its disk also takes one that it finds in the default directory. */
async function builtFiles(deps: TaskDependencies, guest: GuestId): Promise<string[]> {
  const path = `${deps.config.volumeDir}/${guest}.qcow2`;
  const paths = isSharedPath(path) ? [path] : [path, `${defaultPlannerSettings.volumeDirectory}/${guest}.qcow2`];
  // The creation of the disk reports storage that does not respond.
  const found = await inspect(deps, paths).catch(() => []);
  return paths.filter((_, index) => found[index]?.status.is === "present");
}
