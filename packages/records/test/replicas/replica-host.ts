import { type GuestView, type Mode, type RecordedReplicas, Replicas } from "@berth/claims";
import type { LogEntry } from "../../src/ports.ts";
import { Refusal } from "../../src/refusal.ts";
import { ReplicaKeeper } from "../../src/replicas/replica-keeper.ts";
import type { ObservedPair, ReplicaPorts } from "../../src/replicas/replica-ports.ts";
import type { StateRecord } from "../../src/state-record.ts";
import { immediately, type Outcome, run, sleep, type Task, TaskQueues } from "../../src/task.ts";
import { virtualTime } from "../start/virtual-time.ts";

/** A disk's location is the name of its resource, and a definition lists those names. */
interface Disk {
  readonly location: string;
}

type Reading = Omit<ObservedPair<Disk>, "disk">;

export const alone: Reading = { isPrimary: false, isUpToDate: true, isPeerInSync: false, isUnmanaged: false };
export const inSync: Reading = { ...alone, isPeerInSync: true };
const fromH1 = { epoch: 1, serial: 4, host: "h1" };

/** Runs a task, and returns an object that gets its outcome. */
export function begin<Value>(task: Task<Value>): { outcome?: Outcome<Value> } {
  const running: { outcome?: Outcome<Value> } = {};
  run(task, (outcome) => Object.assign(running, { outcome }));
  return running;
}

/** h2 has claimed `db` after h1, whose record says `pair` about the resource `r`. DRBD and the voters are faked. */
export function replicaHost(pair?: Partial<RecordedReplicas>) {
  const time = virtualTime();
  const records = new Map<string, StateRecord>();
  const views = new Map<string, GuestView>();
  const state = {
    readings: new Map([["r", alone]]),
    active: new Set<string>(),
    promised: new Set(["db"]),
    isDeleted: false,
    isPolled: true,
    mode: "quorum" as Mode,
    hasLease: true,
    hasQuorum: true,
    waiver: undefined as string | undefined,
    toolMs: 0,
    toolError: undefined as string | undefined,
    writeError: undefined as string | undefined,
    reads: 0,
    onRejoin: (): Task => immediately(() => {}),
  };
  const logged: LogEntry[] = [];
  const rejoined: [resource: string, isStale: boolean][] = [];
  const setView = (change: Partial<GuestView>, guest = "db") =>
    void views.set(guest, { ...views.get(guest), ...change } as GuestView);
  const setRecord = (change: Partial<StateRecord>, guest = "db") =>
    void records.set(guest, { ...fromH1, guest, uuid: "u", xml: "r", disks: [], firmware: [], ...change });
  const claim = (guest: string, recorded: Partial<RecordedReplicas> | undefined): void => {
    setView({ owned: true, phase: "starting", claim: { owner: "h2", inc: 1, epoch: 2, runId: "" } }, guest);
    if (recorded === undefined) return;
    setRecord({ replicas: [{ resource: "r", config: 1, ...recorded }] }, guest);
    setView({ record: { version: fromH1, isPending: false } }, guest);
  };
  claim("db", pair);
  const disksOf = (xml: string) => xml.split(" ").flatMap((location) => (location === "" ? [] : { location }));
  const ports: ReplicaPorts<Disk> = {
    guest: (guest) => views.get(guest),
    log: (entry) => logged.push(entry),
    isPromised: (guest) => state.promised.has(guest),
    isActive: (guest) => state.active.has(guest),
    records: {
      get guests() {
        return records.keys();
      },
      get: (guest) => records.get(guest),
    },
    replicasOf(guest) {
      const [view, held] = [views.get(guest), records.get(guest)];
      return new Replicas({ self: "h2", config: { number: 1 }, hasLease: state.hasLease, view, held });
    },
    storage: {
      isReplicated: ({ xml, replicas }) => replicas !== undefined || xml !== "",
      disksOfRecord: ({ xml }) => disksOf(xml),
      disksOfDefinition: disksOf,
      *read(disks) {
        state.reads += 1;
        const pairs = disks.flatMap((disk) => {
          const reading = state.readings.get(disk.location);
          return reading === undefined ? [] : [[disk.location, { ...reading, disk }] as const];
        });
        if (state.toolMs > 0) yield* sleep(time.timers, state.toolMs);
        if (state.toolError !== undefined) throw new Error(state.toolError);
        return new Map(pairs);
      },
      *rejoin({ location }, isStale) {
        rejoined.push([location, isStale]);
        yield* state.onRejoin();
      },
    },
  };
  function* amend(guest: string, find: () => Task<readonly RecordedReplicas[]>, keeps?: (name: string) => boolean) {
    const found = yield* find();
    const replicas = ports.replicasOf(guest).amended(found, keeps);
    if (replicas === undefined) return;
    if (state.writeError !== undefined) throw new Error(state.writeError);
    const version = { epoch: 2, serial: (records.get(guest)?.serial ?? 0) + 1, host: "h2" };
    setRecord({ ...records.get(guest), ...version, replicas }, guest);
    setView({ record: { version, isPending: !state.hasQuorum } }, guest);
    keeper.onRecordChanged(guest);
  }
  const queues = new TaskQueues<string>();
  const keeper: ReplicaKeeper<Disk> = new ReplicaKeeper({
    ...ports,
    ...time.timers,
    self: "h2",
    modeOf: () => state.mode,
    activeGuests: () => (state.isPolled ? [...state.active] : undefined),
    recorder: { amendReplicas: (guest, find, keeps) => queues.inTurn(guest, amend(guest, find, keeps)) },
    startCheck: {
      recordOf: (guest) => (state.isDeleted ? undefined : records.get(guest)),
      waiver: () => state.waiver,
      enforce(_guest, { obstacle }) {
        if (obstacle !== undefined && state.waiver === undefined) throw new Refusal(obstacle);
      },
    },
  });
  const observe = (change: Partial<Reading>, resource = "r") =>
    void state.readings.set(resource, { ...(state.readings.get(resource) ?? alone), ...change });
  /** Like DRBD, proceeds without the peer only if the handler agrees. */
  function* promote(): Task {
    for (let isAllowed = state.readings.get("r")?.isPeerInSync === true; !isAllowed; ) {
      const response = yield* keeper.fencePeer("r");
      if (response.kind === "refused") throw new Error(response.why);
      isAllowed = response.kind === "recorded";
    }
    observe({ isPrimary: true });
  }
  return {
    ...time,
    ...{ keeper, ports, state, logged, rejoined, views, records, setView, setRecord, claim, observe },
    recorded: (guest = "db") => records.get(guest)?.replicas,
    start: () => keeper.guard("db", promote)("r"),
    /** A start whose promotion calls no handler. */
    startUnfenced: () => keeper.guard("db", () => immediately(() => observe({ isPrimary: true })))("r"),
    fence: (resource = "r") => time.finish(keeper.fencePeer(resource)),
    obstacle: () => time.finish(keeper.obstacles(["db"])).get("db"),
    /** A majority accepts the version of the latest record. */
    confirm(guest = "db") {
      const version = views.get(guest)?.record?.version ?? fromH1;
      setView({ record: { version, isPending: false } }, guest);
    },
    /** The guest runs here on a primary. */
    runs(reading: Partial<Reading> = {}) {
      state.active.add("db");
      setView({ phase: "running" });
      observe({ isPrimary: true, ...reading });
    },
  };
}
