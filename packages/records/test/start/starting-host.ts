import type { GuestView, StateVersion } from "@berth/claims";
import type { FoundDisk, FoundFirmware } from "../../src/disks.ts";
import { Renames } from "../../src/identity/renames.ts";
import type { ImageReading } from "../../src/image-sizes.ts";
import type { LogEntry, PromisedDisks } from "../../src/ports.ts";
import type { DefinedDomain } from "../../src/start/leftovers.ts";
import type { ReceivedDisks } from "../../src/start/received-disks.ts";
import { type Acquire, StartCheck } from "../../src/start/start-check.ts";
import { StartSequence } from "../../src/start/start-sequence.ts";
import type { RecordedFirmware, StoredRecord } from "../../src/state-record.ts";
import { immediately } from "../../src/task.ts";
import { disksOf } from "../../src/written-disks.ts";
import { plainPolicy, recordsIn } from "../identity/fixed-ports.ts";
import { disk, record } from "./fixtures.ts";
import { virtualTime } from "./virtual-time.ts";

export const present = (id: string, shared = false): FoundDisk => ({ status: { is: "present" }, shared, ids: [id] });
export const missing: FoundDisk = { status: { is: "missing" }, shared: false, ids: [] };
export const silent: FoundDisk = { status: { is: "unknown", why: "no response" }, shared: true, ids: [] };

/** The disks are vda, vdb and so on. */
export function definition(...paths: readonly string[]): string {
  const disks = paths.map(
    (path, index) => `<disk type='file'><source file='${path}'/><target dev='vd${"abc"[index]}'/></disk>`,
  );
  return `<domain><name>db1</name><devices>${disks.join("")}</devices></domain>`;
}

/** h1's record of db1, whose disk /vm/db has the id `a`. */
export const onDisk = (change: Partial<StoredRecord> = {}) =>
  record({ xml: definition("/vm/db"), disks: [disk("/vm/db")], ...change });

const placesOf = (xml = "") => disksOf(xml).map(({ source }) => source.place);

/** The start check and start sequence of h2, which has the disk /vm/db. `steps` lists what they change. */
export function startingHost(first?: StoredRecord) {
  const time = virtualTime();
  const world = {
    earlierFirmware: [] as RecordedFirmware[],
    records: new Map(first === undefined ? [] : [[first.guest, first]]),
    views: new Map<string, Partial<GuestView>>(),
    displaced: [] as StoredRecord[],
    files: new Map<string, FoundFirmware>([["/vm/db", present("a")]]),
    /** Null if the storage does not respond. */
    overlays: new Map<string, readonly string[] | null>(),
    unacquirable: new Set<string>(),
    chains: new Map<string, readonly string[]>(),
    otherDefinitions: new Map<string, string>(),
    defined: undefined as string | undefined,
    stated: undefined as string | undefined,
    required: undefined as StateVersion | undefined,
    uuid: undefined as string | undefined,
    id: undefined as string | undefined,
    isDisposable: false,
    promisedDisks: undefined as PromisedDisks | undefined,
    received: undefined as ReceivedDisks | undefined,
    isManaged: false,
    needsDefinition: false,
    runsLocally: true,
    isStateDiskFull: false,
    metadata: new Map<string, { unit: string; isLoaded: boolean }>(),
    digests: new Map<string, string>(),
    images: new Map<string, ImageReading>(),
    inactive: [] as DefinedDomain[],
    reachable: ["h1"],
    wanted: "running" as "running" | "down" | "removed",
    localState: undefined as string | undefined,
    onInspect: () => {},
    onConverge: () => {},
    onAboutToDefine: () => {},
    recordAtHome: () => immediately(() => {}),
  };
  const seen = {
    steps: [] as string[],
    logs: [] as LogEntry[],
    requests: [] as string[],
    accepted: [] as string[],
    acquired: [] as string[],
    guarded: [] as string[],
    installed: [] as RecordedFirmware[],
    appliedPolicies: [] as unknown[],
    inspections: 0,
    read: [] as string[],
  };
  const step = (text: string) => immediately(() => void seen.steps.push(text));
  const inspect = (paths: readonly string[]) =>
    immediately(() => {
      seen.inspections += 1;
      world.onInspect();
      return paths.map((path) => {
        const found = world.files.get(path) ?? missing;
        return { ...found, path, ...(!found.ids.includes("device") && { inode: "1" }) };
      });
    });
  const acquire: Acquire = (xml) =>
    immediately(() => {
      const failing = placesOf(xml).find((place) => world.unacquirable.has(place));
      if (failing !== undefined) throw new Error(`${failing} cannot be acquired`);
      seen.acquired.push(...placesOf(xml));
    });
  const records = Object.assign(recordsIn(world.records, world.displaced), {
    isDiskOfAnother: (path: string, except: string) =>
      [...world.records.values()].some(({ guest, xml }) => guest !== except && placesOf(xml).includes(path)),
    isBeingWritten: () => false,
    offer: (offered: StoredRecord) => immediately(() => Boolean(world.records.set(offered.guest, offered))),
  });
  const identity = {
    ...plainPolicy,
    self: "h2",
    records,
    guest: (guest: string) => world.views.get(guest) as GuestView | undefined,
    promisedDisks: (guest: string) => (guest === "db1" ? world.promisedDisks : undefined),
    promisedUuid: (guest: string) => (guest === "db1" ? world.uuid : undefined),
    promisedId: (guest: string) => (guest === "db1" ? world.id : undefined),
    wantedState: (guest: string) => (guest === "db1" ? world.wanted : "removed"),
  };
  const check = new StartCheck({
    ...time.timers,
    ...identity,
    log: (entry) => seen.logs.push(entry),
    cachedMetadata: ({ place }) => world.metadata.get(place),
    recordExchange: { request: (guests) => seen.requests.push(guests.join()) },
    inspectDisks: (sources) => inspect(sources.map(({ place }) => place)),
    inspectFirmware: (locations) => inspect(locations.map(({ path }) => path)),
    backingChain: (path) => immediately(() => world.chains.get(path) ?? []),
    inactiveDomains: () => world.inactive,
    reachablePeers: () => world.reachable,
    imageDigest: (path) => immediately(() => world.digests.get(path)),
    readImage: ({ path }, isThorough) =>
      immediately(() => {
        seen.read.push(isThorough ? `all of ${path}` : path);
        return world.images.get(path) ?? { is: "read", virtualBytes: 100 };
      }),
    localStates: {
      obstacles: (guests) =>
        immediately(
          () =>
            new Map(
              guests.flatMap((guest) => (world.localState === undefined ? [] : [[guest, world.localState] as const])),
            ),
        ),
    },
    statedXml: () => world.stated,
    isDisposable: () => world.isDisposable,
    receivedDisks: () => world.received,
    newerOverlays: (path, known) =>
      immediately(() => {
        const found = world.overlays.get(path);
        return found === null ? undefined : (found ?? []).filter((overlay) => !known.has(overlay));
      }),
    onAccepted: (guest) => seen.accepted.push(guest),
  });
  const sequence = new StartSequence({
    self: "h2",
    renames: new Renames({ ...identity, recordChanged() {} }, () => {}),
    startCheck: check,
    records: {
      earlierFirmware: () => world.earlierFirmware,
      markApplied: (applied) => world.records.set(applied.guest, { ...applied, applied: true }),
    },
    recorder: {
      recordStart: () => step("record"),
      recordLastRun: () => immediately(() => {}),
      home: {
        *record() {
          yield* world.recordAtHome();
          yield* step("record at home");
        },
        aboutToDefine: () => immediately(() => world.onAboutToDefine()),
        isOff: () => world.wanted === "down",
        isOffAtHome: () => world.wanted === "down",
      },
      history: { restore: ({ extension }) => (extension?.history ? step("restore history") : immediately(() => {})) },
    },
    *removeDefinition({ name }) {
      world.inactive = world.inactive.filter((domain) => domain.name !== name);
      yield* step(`undefine ${name}`);
    },
    endStop: (guest) => seen.steps.push(`end stop of ${guest}`),
    diskAccess: { use: (_guest, _purpose, work) => work(acquire) },
    replicas: {
      guard: (_guest, unguarded) => (xml) => {
        seen.guarded.push(...placesOf(xml));
        return unguarded(xml);
      },
    },
    isManaged: () => world.isManaged,
    needsDefinition: () => world.needsDefinition,
    runsLocally: () => world.runsLocally,
    definitionOf: (guest) => immediately(() => world.otherDefinitions.get(guest) ?? world.defined),
    *define(_guest, xml) {
      world.defined = xml;
      yield* step(`define ${placesOf(xml)}`);
    },
    setAppliedPolicy(_uuid, policy) {
      if (world.isStateDiskFull) throw new Error("no space left");
      seen.appliedPolicies.push(policy);
    },
    *installFirmware(firmware) {
      seen.installed.push(firmware);
      yield* step(`install ${firmware.path}`);
    },
    *converge() {
      world.onConverge();
      yield* step("converge");
    },
  });
  const start = (required?: StateVersion) =>
    time.finish(sequence.prepare("db1", required, () => step(`start ${placesOf(world.defined)}`)));
  return { ...time, world, seen, acquire, check, sequence, start };
}
