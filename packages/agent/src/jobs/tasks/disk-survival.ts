/** Gathers the facts from which `berth restore --all` decides whether a guest's disks are lost. */
import { type GuestId, versionHost } from "@berth/claims";
import { disksByTarget, isVolumeFor, readDisk, volumeNameIn, type XmlElement } from "@berth/domain-xml";
import type { Backup } from "@berth/records/backups/catalog";
import { type DiskSurvival, type Loss, lossOf } from "@berth/records/backups/restore-rules";
import { isFound } from "@berth/records/disks";
import { knownPlaces } from "@berth/records/former-disks";
import { reasonOf } from "@berth/runtime/agent-error";
import { definedXml } from "../../guests/definitions/next-definition.ts";
import type { Volume } from "../../pools/pool-service.ts";
import { guestHosts, inspect, type TaskDependencies } from "./task-context.ts";
import { placeOf, volumeOf } from "./volume-guest.ts";

export async function findLoss(
  deps: TaskDependencies,
  guest: GuestId,
  backup: Backup,
  definition: XmlElement,
  created: readonly string[] = [],
): Promise<Loss> {
  const record = deps.startCheck.recordOf(guest);
  const written = record?.disks.map(({ source, ...disk }) => ({ ...disk, place: source.place })) ?? backup.disks;
  const lastHost = guestHosts(deps).find((host) => versionHost(host) === versionHost(record?.host ?? backup.host));
  const volumes = await listVolumes(deps).catch(reasonOf);
  if (typeof volumes === "string") return { waitsFor: `the pools cannot be searched for its disks: ${volumes}` };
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
    return shared && !found?.shared ? unknown("its storage is not mounted") : { place, is: "missing" };
  };
  const disks = await Promise.all(
    written.map((disk) =>
      survivalOf(disk).catch((error) => ({ ...disk, is: "unknown" as const, why: reasonOf(error) })),
    ),
  );
  const known = [...(record ? knownPlaces(record) : []), ...written.map(({ place }) => place), ...created];
  const other = volumes.find((each) => isVolumeFor(guest, each.name) && !known.includes(placeOf(deps, each)));
  const { awaited, isUndecided } = deps.rebuild.keeper;
  const definedOn = deps.rebuild.keeper.earlierGuest(guest)?.definedOn?.[0];
  const hasDomain = record === undefined && (await definedXml(deps, guest)) !== undefined;
  const reasons = [
    isUndecided && "this host has not reached a quorum since it was restored",
    awaited.length > 0 && `a newer record may come from ${awaited.join(", ")}; restore or remove each`,
    other && `the volume ${placeOf(deps, other)} may be newer than the backup`,
    (definedOn !== undefined || hasDomain) && `its domain on ${definedOn ?? deps.home.self} may be newer`,
  ];
  return lossOf({ disks, record, newerState: reasons.find(Boolean) || undefined });
}

async function listVolumes({ pools }: TaskDependencies): Promise<readonly Volume[]> {
  const lists = [...pools.declared.keys()].map(async (declared) => {
    const pool = await pools.named(declared);
    return (await pools.volumes(pool).list()).map((name) => ({ pool, name }));
  });
  return (await Promise.all(lists)).flat();
}
