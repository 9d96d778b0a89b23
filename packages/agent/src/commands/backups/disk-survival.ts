/** Gathers the facts from which `berth restore --all` decides whether a guest's disks are lost. */

import { type GuestId, versionHost } from "@berth/claims";
import { disksByTarget, readDisk, volumeNameIn, writtenDisks, type XmlElement } from "@berth/domain-xml";
import type { Backup } from "@berth/records/backups/catalog";
import { type DiskSurvival, type Loss, lossOf } from "@berth/records/backups/restore-rules";
import { isFound } from "@berth/records/disks";
import { knownPlaces } from "@berth/records/former-disks";
import { reasonOf } from "@berth/runtime/agent-error";
import { definedXml } from "../../guests/definitions/next-definition.ts";
import type { Volume } from "../../pools/pool-service.ts";
import { isCreatedFor } from "../shared/own-volumes.ts";
import { guestHosts, inspect, reachableHosts, type TaskDependencies } from "../shared/task-context.ts";
import { isUnmounted } from "../shared/unmounted-disks.ts";
import { placeOf, volumeOf } from "../volumes/volume-guest.ts";

export async function findLoss(
  deps: TaskDependencies,
  guest: GuestId,
  backup: Backup,
  definition: XmlElement,
  created: readonly string[] = [],
): Promise<Loss> {
  const record = deps.startCheck.recordOf(guest);
  const volumes = await listVolumes(deps).catch(reasonOf);
  if (typeof volumes === "string") return { waitsFor: `the pools cannot be searched for its disks: ${volumes}` };
  const disks = await findSurvivors(deps, { guest, backup, definition, volumes });
  const known = [...(record ? knownPlaces(record) : []), ...disks.map(({ place }) => place), ...created];
  const unknown = volumes.filter((each) => !known.includes(placeOf(deps, each)));
  const isOwn = await Promise.all(
    unknown.map(({ pool, name }) => isCreatedFor(deps, guest, pool, name).catch(() => true)),
  );
  const other = unknown.find((_, index) => isOwn[index]);
  const { awaited, isUndecided } = deps.rebuild.keeper;
  const definedOn = deps.rebuild.keeper.earlierGuest(guest)?.definedOn?.[0];
  const hasDomain = record === undefined && (await definedXml(deps, guest)) !== undefined;
  const reasons = [
    isUndecided && "this host has not reached a quorum since it was restored",
    awaited.length > 0 && `a newer record may come from ${awaited.join(", ")}; restore or remove each`,
    other && `the volume ${placeOf(deps, other)} may be newer than the backup`,
    (definedOn !== undefined || hasDomain) && `its domain on ${definedOn ?? deps.home.self} may be newer`,
  ];
  const bases = (record?.extension?.bases ?? []).filter(({ shared }) => shared).map(({ path }) => path);
  const lostBases = (await inspect(deps, bases)).flatMap(({ status, shared }, index) =>
    status.is === "missing" && shared ? { place: bases[index] as string, is: "missing" as const } : [],
  );
  return lossOf({
    disks: [...disks, ...lostBases],
    record,
    newerState: reasons.find(Boolean) || undefined,
    processOn: await hostOfProcess(deps, guest),
    unsaved: disks.flatMap(({ place, target }) => (isSaved(backup, target) ? [] : place)),
  });
}

/** Returns the targets of the guest's disks that are proven lost, and that its backup lacks. */
export async function lostUnsavedDisks(deps: TaskDependencies, guest: GuestId, backup: Backup, definition: XmlElement) {
  if (writtenDisks(definition).every(({ target }) => isSaved(backup, target))) return [];
  const volumes = await listVolumes(deps).catch(() => undefined);
  const disks = volumes === undefined ? [] : await findSurvivors(deps, { guest, backup, definition, volumes });
  return disks.flatMap(({ target, is }) => (is === "missing" && !isSaved(backup, target) ? target : []));
}

function isSaved(backup: Backup, target: string): boolean {
  return backup.disks.some((disk) => disk.target === target);
}

/** Asks every reachable host, because a domain that was started with virsh has no claim. */
async function hostOfProcess(deps: TaskDependencies, guest: GuestId): Promise<string | undefined> {
  const hosts = reachableHosts(deps);
  const answers = await Promise.all(hosts.map((host) => deps.rpc.call(host, "guestDetails", { guests: [guest] })));
  const { host: silent } = deps.ownership.mayRunOn(guest) ?? {};
  const active = hosts.find((_, index) => answers[index]?.items[0]?.active);
  return active ?? (silent === undefined || hosts.includes(silent) ? undefined : silent);
}

async function findSurvivors(
  deps: TaskDependencies,
  {
    guest,
    backup,
    definition,
    volumes,
  }: { guest: GuestId; backup: Backup; definition: XmlElement; volumes: readonly Volume[] },
): Promise<readonly (DiskSurvival & { readonly target: string })[]> {
  const record = deps.startCheck.recordOf(guest);
  const written = record?.disks.map(({ source, ...disk }) => ({ ...disk, place: source.place })) ?? backup.disks;
  const lastHost = guestHosts(deps).find((host) => versionHost(host) === versionHost(record?.host ?? backup.host));
  const survivalOf = async ({ place, shared, target }: (typeof written)[number]): Promise<DiskSurvival> => {
    const element = disksByTarget(definition).get(target);
    const source = element && readDisk(element);
    const named = volumeNameIn(place);
    if (volumes.some((each) => placeOf(deps, each) === place)) return { place, is: "present" };
    const unknown = (why: string) => ({ place, is: "unknown", why }) as const;
    const pools = [...deps.pools.declared.values()];
    if (named !== undefined && pools.some(({ pool }) => placeOf(deps, { pool, name: named }) === place))
      return { place, is: "missing" };
    const volume = source?.place === place && element ? volumeOf(deps, { element, target }) : undefined;
    if (volume !== undefined)
      return { place, is: (await deps.pools.volumes(volume.pool).isIntact(volume.name)) ? "present" : "missing" };
    if (!shared && lastHost !== undefined && lastHost !== deps.home.self) return unknown(`it is local to ${lastHost}`);
    const [found] = await inspect(deps, [source?.place === place ? source : place]);
    if (found !== undefined && isFound(found)) return { place, is: "present" };
    if (!place.startsWith("/") || place.startsWith("/dev/")) return unknown("it is neither a file nor in a pool");
    return isUnmounted(record, { place, shared }, found)
      ? unknown("its storage is not mounted")
      : { place, is: "missing" };
  };
  return Promise.all(
    written.map(async (disk) => ({
      target: disk.target,
      ...(await survivalOf(disk).catch((error) => ({ ...disk, is: "unknown" as const, why: reasonOf(error) }))),
    })),
  );
}

async function listVolumes({ pools }: TaskDependencies): Promise<readonly Volume[]> {
  const lists = [...pools.declared.keys()].map(async (declared) => {
    const pool = await pools.named(declared);
    return (await pools.volumes(pool).list()).map((name) => ({ pool, name }));
  });
  return (await Promise.all(lists)).flat();
}
