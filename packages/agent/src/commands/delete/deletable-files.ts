/** Finds the files that belong to a guest. Templates and installers are never among them. */

import { type GuestId, versionHost } from "@berth/claims";
import { firmwareLocations, parseXml, volumeNameIn, writtenDisks } from "@berth/domain-xml";
import type { GuestPromise } from "@berth/model";
import { defaultPlannerSettings, volumePath } from "@berth/planner";
import { detachedDisks } from "@berth/records/detached-disks";
import { type DiskFingerprint, isSameDisk, sourceAt } from "@berth/records/disks";
import { leftPlaces } from "@berth/records/former-disks";
import type { StateRecord } from "@berth/records/state-record";
import { chainOf, disksOf } from "@berth/records/written-disks";
import { backingChain, type DiskSource, diskHost, filesOfBackups, type InspectedDisk } from "@berth/storage";
import { definedXml } from "../../guests/definitions/next-definition.ts";
import { givenFiles } from "../../jobs/engine/created-files.ts";
import { readJobs } from "../../jobs/engine/job-files.ts";
import { promisedDisks } from "../../storage/records/promised-disks.ts";
import { isCreatedFor } from "../shared/own-volumes.ts";
import { guestHosts, inspect, lvmHint, refusal, type TaskDependencies } from "../shared/task-context.ts";
import { isUnmounted } from "../shared/unmounted-disks.ts";

interface OwnFile {
  readonly source: DiskSource;
  /** Undefined if the guest has not run with the file. */
  readonly recorded?: DiskFingerprint;
  /** For a snapshot of such a file, that file. The two are kept or deleted together. */
  readonly base?: string | undefined;
}

/** `kept` has the reason for each disk or image of the guest that is not among `paths`. */
export async function deletableFiles(deps: TaskDependencies, guest: GuestId, confirmed: readonly string[] | undefined) {
  const record = deps.startCheck.recordOf(guest);
  const stated = statedSources(deps, guest, record);
  if (stated === undefined && deps.records.get(guest) === undefined)
    throw refusal(`${guest} has never run in this fleet, so its disks are not known; delete it without --disks`);
  const overlays = record === undefined ? await overlaysOf(deps, guest, stated ?? [], confirmed) : [];
  const own: readonly OwnFile[] = [
    ...(record === undefined ? [] : recordedFiles(record)),
    ...(stated ?? []).map((source) => ({ source })),
    ...overlays,
  ];
  const kept = new Map<string, string>();
  for (const { path, isWritten } of record?.extension?.bases ?? [])
    if (!isWritten) kept.set(path, `it is a backing image, and no record shows that ${guest} has written to it`);
  const found = await inspect(
    deps,
    own.map(({ source }) => source),
  );
  const paths = new Set<string>();
  const detached = detachedImages(deps, guest);
  const ofBackups = await filesOfBackups(
    found.flatMap(({ path }) => path ?? []),
    diskHost(),
  );
  for (const path of ofBackups) kept.set(path, "it belongs to a backup");
  const isCreated = creationCheck(deps, guest);
  const proven = new Set<string | undefined>();
  for (const [index, here] of found.entries())
    if (own[index]?.recorded !== undefined || (await isCreated(here))) proven.add(here.path);
  for (const [index, file] of own.entries()) {
    const here = found[index] as InspectedDisk;
    // The step `delete-volumes` decides on these.
    if (deps.pools.volumeAt(file.source) !== undefined) continue;
    const why = detached.includes(file.source.place) ? wasDetached : await reasonToKeep(deps, guest, file, here);
    if (why !== undefined) kept.set(here.path ?? file.source.place, why);
    else if (here.status.is !== "present" || here.path === undefined) continue;
    else if (proven.has(file.base ?? here.path)) paths.add(here.path);
    // A disk that a restore or a move has left is reported among the former images.
    else if (record === undefined || !leftPlaces(record).includes(file.source.place))
      kept.set(here.path, `${guest} has not run with it in this fleet, and nothing shows that Berth has created it`);
  }
  return { paths: [...paths].filter((path) => !kept.has(path)), kept };
}

export const wasDetached = "it was detached";

/** Returns the images of the guest's record that it would no longer have at its next start. */
export function detachedImages({ startCheck, policy }: TaskDependencies, guest: GuestId): readonly string[] {
  const [record, promise] = [startCheck.recordOf(guest), policy.promises.get(guest)];
  if (record === undefined) return [];
  const detached = detachedDisks({ promisedDisks: () => promise && promisedDisks(promise, record) }, record);
  return record.disks.flatMap(({ source, backing }) =>
    detached.includes(source.place) ? [source.place, ...backing] : [],
  );
}

/** Returns a function that says whether Berth has created a file for the guest. */
function creationCheck(deps: TaskDependencies, guest: GuestId) {
  const { home, policy, config, pools } = deps;
  const jobs = readJobs(home.stateDir, () => {}).map(({ job }) => job);
  const given = givenFiles(jobs).filter((file) => file.guest === guest);
  const promise = policy.promises.get(guest);
  // A first start creates a local disk without a job. `berth new` has made sure that the path was free.
  const isFromNew = promise !== undefined && policy.guests.get(guest)?.hasNoEarlierCopy === true;
  const built = isFromNew ? builtPath(promise, config) : undefined;
  return async ({ path, inode }: InspectedDisk) => {
    const last = given.findLast((file) => file.path === path);
    if (last !== undefined) return last.isCreated && (last.inode ?? inode) === inode;
    const [pool, volume] = [pools.directoryOf(path), volumeNameIn(path ?? "")];
    if (pool === undefined || volume === undefined) return path === built;
    return (
      (await isCreatedFor(deps, guest, pool, volume)) &&
      (await pools.ownerReader(pools.volumes(pool))(volume)) === "this-fleet"
    );
  };
}

function builtPath(promise: GuestPromise, { volumeDir }: TaskDependencies["config"]): string | undefined {
  return volumePath(promise, { ...defaultPlannerSettings, volumeDirectory: volumeDir });
}

async function reasonToKeep(
  deps: TaskDependencies,
  guest: GuestId,
  { source, recorded }: OwnFile,
  here: InspectedDisk,
) {
  const { self } = deps.home;
  const isMissing = here.status.is === "missing";
  if (!isMissing && here.stamp === undefined)
    return `it is not a file; remove it with the tools of its storage${lvmHint(source.place, "lvremove")}`;
  if (recorded === undefined) {
    // Only a record could tell which host's local file is the guest's.
    const name = here.path ?? source.place;
    for (const host of here.shared ? [] : guestHosts(deps).filter((each) => each !== self))
      if ((await deps.rpc.call(host, "hostHas", { kind: "file", name })).has)
        return `${guest} has not run with it, and ${host} has its own file of that name`;
    return undefined;
  }
  // Only the home would have recorded that another file has taken the path.
  const isReplaced = !deps.records.get(guest)?.applied && (recorded.inode ?? here.inode) !== here.inode;
  if (!isMissing)
    return isSameDisk(recorded, here) && !isReplaced ? undefined : `it is not the file that ${guest} wrote`;
  const record = deps.records.get(guest);
  if (!recorded.shared && record?.host !== versionHost(self)) return `it is on ${record?.host}`;
  return isUnmounted(record, { ...recorded, place: source.place }, here)
    ? `its storage is not available on ${self}`
    : undefined;
}

function recordedFiles({ disks, firmware, extension }: StateRecord): readonly OwnFile[] {
  const files = [
    ...(extension?.bases ?? []).filter(({ isWritten }) => isWritten),
    ...firmware.filter(({ isDirectory }) => !isDirectory),
  ];
  const all = [
    ...disks.map((recorded) => ({ source: recorded.source, recorded })),
    ...files.map((recorded) => ({ source: sourceAt(recorded.path), recorded })),
  ];
  const baseOf = (place: string) =>
    disks
      .find((disk) => chainOf(disk).includes(place))
      ?.backing.findLast((below) => files.some(({ path }) => path === below));
  return all.map(({ source, recorded }) =>
    extension?.unopened?.includes(source.place) ? { source, base: baseOf(source.place) } : { source, recorded },
  );
}

/** Returns the files that policy has given the guest since its last run. Undefined if it does not describe the guest. */
function statedSources({ policy, config }: TaskDependencies, guest: GuestId, record: StateRecord | undefined) {
  const promise = policy.promises.get(guest);
  if (promise === undefined || policy.needsDefinition(guest)) return undefined;
  const { resources, devices = [] } = promise;
  const parse = parseXml(resources.spec?.xml ?? `<domain><devices>${devices.join("")}</devices></domain>`);
  if (!parse.ok) return undefined;
  const disks = writtenDisks(parse.root).flatMap(({ target, source }) =>
    record?.disks.some((each) => each.target === target) ? [] : source,
  );
  if (record !== undefined) return disks;
  const built = builtPath(promise, config);
  const firmware = firmwareLocations(parse.root).flatMap(({ path, isDirectory }) => (isDirectory ? [] : path));
  return [...disks, ...[built ?? [], firmware].flat().map(sourceAt)];
}

/**
 * Returns the external snapshots of a guest that has never run. Only its domain names them, so once that is undefined,
 * they are those confirmed files whose headers lead to a stated disk.
 */
async function overlaysOf(
  deps: TaskDependencies,
  guest: GuestId,
  stated: readonly DiskSource[],
  confirmed: readonly string[] | undefined,
): Promise<readonly OwnFile[]> {
  const tops = confirmed ?? disksOf((await definedXml(deps, guest)) ?? "").map(({ source }) => source.place);
  const bases = (await inspect(deps, stated)).map(({ path }) => path);
  const overlays: OwnFile[] = [];
  for (const top of tops.filter((path) => path.startsWith("/"))) {
    const chain = [top, ...((await backingChain(top, diskHost(deps.policy.resolveVolume))) ?? [])];
    const depth = chain.findIndex((path) => bases.includes(path));
    if (depth > 0)
      overlays.push(...chain.slice(0, depth).map((path) => ({ source: sourceAt(path), base: chain[depth] })));
  }
  return overlays;
}
