/** What the checks know of a guest, whether its promise has `env_spec`, resources and tags, or only its placement. */
import { exclusiveResources, type GuestDisk, guestDisks, isSeedPath, parseXml } from "@berth/domain-xml";
import { type GuestPromise, isManagedType } from "@berth/model";
import { defaultPlannerSettings, volumePath } from "@berth/planner";
import type { DiskHost } from "@berth/storage";
import type { DiskIndex } from "./disk-index.ts";
import { type PromisedDefinition, promisedDefinition } from "./promised-definition.ts";
import { originalOf } from "./unchanged-promises.ts";

export interface DefinitionSources {
  readonly volumeDir?: string | undefined;
  /** Returns the definition in the guest's state record. */
  readonly recordedXml?: ((guest: string) => string | undefined) | undefined;
}

export interface CheckContext extends DiskHost, DefinitionSources {
  /** Without it, each check looks at the disks itself. */
  readonly index?: DiskIndex;
}

type Devices = Pick<PromisedDefinition, "disks" | "exclusive">;

/** Once a guest without `env_spec` has a record, that says where its disks are; `volume_dir` may have changed since. */
export function effectiveDefinition(promise: GuestPromise, sources: DefinitionSources): Devices {
  if (promise.resources.spec !== undefined || isManagedType(promise.type)) return promisedDefinition(promise);
  const { name, devices } = promise;
  const tagged = devices && read(ofTags, promise, `<domain><devices>${devices.join("")}</devices></domain>`);
  const recorded = sources.recordedXml?.(name);
  const own = recorded === undefined ? builtDisks(promise, sources) : read(ofRecords, promise, recorded).disks;
  const byPlace = new Map([...own, ...(tagged?.disks ?? [])].map((disk) => [disk.place, disk]));
  return { ...tagged, disks: [...byPlace.values()] };
}

function builtDisks(promise: GuestPromise, { volumeDir }: DefinitionSources): readonly GuestDisk[] {
  const volumeDirectory = volumeDir ?? defaultPlannerSettings.volumeDirectory;
  const place = volumePath(promise, { ...defaultPlannerSettings, volumeDirectory });
  return place === undefined ? [] : [{ type: "file", place, servers: [], exclusive: true, offset: -1 }];
}

type ParseCache = WeakMap<GuestPromise, { readonly xml: string; readonly devices: Devices }>;
const ofTags: ParseCache = new WeakMap();
const ofRecords: ParseCache = new WeakMap();

function read(cache: ParseCache, promise: GuestPromise, xml: string): Devices {
  const known = cache.get(originalOf(promise));
  if (known?.xml === xml) return known.devices;
  const parse = parseXml(xml);
  const devices = parse.ok
    ? {
        disks: guestDisks(parse.root).filter(({ place }) => !isSeedPath(place)),
        exclusive: exclusiveResources(parse.root),
      }
    : { disks: [] };
  cache.set(originalOf(promise), { xml, devices });
  return devices;
}
