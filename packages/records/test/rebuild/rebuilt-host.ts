import type { StopOrder } from "@berth/claims";
import type { Rebuild } from "../../src/rebuild/rebuild.ts";
import { RebuildCheck } from "../../src/rebuild/rebuild-check.ts";
import { RebuildKeeper, type SavedGuests } from "../../src/rebuild/rebuild-keeper.ts";
import { RecordStore } from "../../src/record-store.ts";
import { StartSequence } from "../../src/start/start-sequence.ts";
import type { RecordedDisk, StoredRecord } from "../../src/state-record.ts";
import { immediately, run } from "../../src/task.ts";
import { disksOf } from "../../src/written-disks.ts";
import { plainPolicy } from "../identity/fixed-ports.ts";
import { disk } from "../start/fixtures.ts";
import { definition, missing, onDisk, present } from "../start/starting-host.ts";
import { virtualTime } from "../start/virtual-time.ts";

export const nowMs = 1_800_000_000_000;
export const olderBackup: SavedGuests = { promised: [], records: [] };
export const onShare = (change: Partial<StoredRecord> = {}) =>
  onDisk({ epoch: 5, disks: [disk("/vm/db", { shared: true })], ...change });

export function backupOf(record: StoredRecord, stops: SavedGuests["stops"] = [], writtenMs = record.epoch) {
  return { promised: [record.guest], records: [{ record: { ...record, applied: true }, writtenMs }], stops };
}

const nothing = () => immediately(() => {});

/** A host whose policy promises db1, in a fleet of h1 and h2. It has a restored backup, a surviving record or neither. */
export function rebuiltHost(self: string, backup?: SavedGuests, surviving?: StoredRecord) {
  const time = virtualTime();
  const records = new RecordStore({ write: nothing, remove: nothing }, surviving ? [surviving] : []);
  const world = {
    members: ["h1", "h2"],
    promised: ["db1"],
    defined: undefined as string | undefined,
    files: new Map([["/vm/db", present("a", true)]]),
    overlays: [] as string[],
    volumes: (): string[] => [],
    tpmDisks: [] as RecordedDisk["source"][],
    creation: undefined as "before" | "since" | undefined,
    isAdmitted: false,
    isActive: false,
    isDisposable: false,
    hasPolicy: true,
  };
  const seen = {
    stops: new Map<string, StopOrder>(),
    installed: [] as string[],
    logged: [] as string[],
    isDiscarded: false,
  };
  const inspect = (paths: readonly string[]) =>
    immediately(() => paths.map((path) => ({ ...(world.files.get(path) ?? missing), path, inode: path })));
  const common = { self, records, writesData: () => true, creationOf: () => world.creation };
  const keeper = new RebuildKeeper(
    {
      ...common,
      wallClockMs: () => nowMs,
      members: () => world.members,
      isAdmitted: () => world.isAdmitted,
      promisedGuests: () => world.promised,
      definedGuests: () => (world.hasPolicy ? ["db1"].filter(() => world.defined !== undefined) : undefined),
      isActive: () => world.isActive,
      ownGuests: () => (surviving ? backupOf(surviving) : olderBackup),
      offer: (record) => run(records.offer(record)),
      applyStops(orders) {
        for (const order of orders) seen.stops.set(order.guest, order);
      },
      discardBackup() {
        seen.isDiscarded = true;
      },
      onChanged: () => {},
    },
    undefined,
    backup,
  );
  const check = new RebuildCheck({
    ...time.timers,
    ...common,
    keeper,
    statedText: () => "promise",
    disksWithNewTpm: () => world.tpmDisks,
    builtDisk: () => "/vm/db",
    volumes: () => immediately(world.volumes),
    log: ({ text }) => void seen.logged.push(text),
    guest: () => undefined,
    cachedMetadata: () => undefined,
    recordExchange: { request: () => {} },
    inspectDisks: (sources) => inspect(sources.map(({ place }) => place)),
    inspectFirmware: (locations) => inspect(locations.map(({ path }) => path)),
    ...plainPolicy,
    readImage: () => immediately(() => ({ is: "unreadable" })),
    backingChain: () => immediately(() => []),
    inactiveDomains: () => [],
    reachablePeers: () => [],
    imageDigest: () => immediately(() => undefined),
    localStates: { obstacles: () => immediately(() => new Map()) },
    statedXml: () => undefined,
    isDisposable: () => world.isDisposable,
    receivedDisks: () => undefined,
    newerOverlays: (path) => immediately(() => (path === "/vm/db" ? world.overlays : [])),
    onAccepted: () => {},
  });
  const define = (xml: string) =>
    immediately(() => {
      world.defined = xml;
    });
  const sequence = new StartSequence({
    self,
    renames: { takeName: nothing, outrank: nothing },
    startCheck: check,
    records,
    recorder: {
      recordStart: nothing,
      recordLastRun: nothing,
      home: { record: nothing, aboutToDefine: nothing, isOff: () => false, isOffAtHome: () => false },
      history: { restore: nothing },
    },
    diskAccess: { use: (_guest, _purpose, work) => work(nothing) },
    replicas: { guard: (_guest, acquire) => acquire },
    isManaged: () => false,
    needsDefinition: () => false,
    runsLocally: () => true,
    definitionOf: () => immediately(() => world.defined),
    define: (_guest, xml) => define(xml),
    removeDefinition: nothing,
    endStop: () => {},
    setAppliedPolicy: () => {},
    installFirmware: ({ path }) => immediately(() => void seen.installed.push(path)),
    converge: () => define(world.defined ?? definition("/vm/db")),
  });
  return {
    ...{ world, seen, records, keeper, check },
    reset: () => keeper.learn(keeper.beginsAtReset(false, 1, 1) as Rebuild),
    /** Returns the disk on which the guest starts. */
    start(guest = "db1") {
      time.finish(sequence.prepare(guest, undefined, nothing));
      return disksOf(world.defined ?? "")[0]?.source.place;
    },
    status: (guest = "db1") => time.finish(check.dataObstacles([guest])).get(guest)?.why,
  };
}

type RebuiltHost = ReturnType<typeof rebuiltHost>;

/** Sends the first host's rebuild and record to the second, and then the reverse. */
export function connect(one: RebuiltHost, other: RebuiltHost): void {
  const send = (from: RebuiltHost, to: RebuiltHost) => {
    const record = from.records.get("db1");
    to.keeper.learn(from.keeper.rebuild as Rebuild);
    if (record !== undefined) run(to.records.offer({ ...record, applied: false }));
  };
  send(one, other);
  send(other, one);
}

/** Restores h1, resets the quorum there, and connects h2. */
export function rebuiltFleet(backup: SavedGuests, h2 = rebuiltHost("h2", backup)) {
  const h1 = rebuiltHost("h1", backup);
  h1.reset();
  connect(h1, h2);
  return { h1, h2 };
}
