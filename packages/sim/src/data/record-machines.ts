/** Builds the machines of `@berth/records` for one agent run, on simulated ports. */
import type { Host, HostEvent, PromisedGuest, StartObstacle } from "@berth/claims";
import type { BasePorts } from "@berth/records/ports";
import { Readiness } from "@berth/records/readiness/readiness";
import { ReadinessCheck } from "@berth/records/readiness/readiness-check";
import { RecordEvents } from "@berth/records/record-events";
import { RecordExchange } from "@berth/records/record-exchange";
import { RecordStore, type StorePorts } from "@berth/records/record-store";
import { Recorder } from "@berth/records/recorder/recorder";
import { DiskKeeper } from "@berth/records/replicas/disk-keeper";
import { Rejoiner } from "@berth/records/replicas/rejoiner";
import { ReplicaKeeper } from "@berth/records/replicas/replica-keeper";
import { replicasOf } from "@berth/records/replicas-of";
import { StartCheck } from "@berth/records/start/start-check";
import { StartSequence } from "@berth/records/start/start-sequence";
import type { StoredRecord } from "@berth/records/state-record";
import { immediately } from "@berth/records/task";
import type { HostPorts } from "../host/host-ports.ts";
import { DrbdHost } from "../replicas/drbd-host.ts";
import { flawedKeeperPorts } from "../replicas/flawed-ports.ts";
import { runsOldRelease } from "../replicas/mirror.ts";
import { domainPorts } from "./host-domains.ts";
import { filePorts } from "./host-files.ts";
import type { PortAgent, PortCalls } from "./port-calls.ts";
import { storedRecord, storePorts } from "./record-files.ts";

export interface RecordingAgent extends PortAgent {
  readonly core: Host;
  handle(event: HostEvent): void;
}

/** What an agent run has learned from its policy and its hypervisor. Only guests with data are listed. */
export interface HostKnowledge {
  /** Undefined until the policy has been read. */
  promised: ReadonlyMap<string, PromisedGuest> | undefined;
  /** The guests with a process at the last poll. Undefined before the first. */
  active: ReadonlySet<string> | undefined;
  isHypervisorUp: boolean;
}

export type RecordMachines = ReturnType<typeof createRecordMachines>;

export function createRecordMachines(
  agent: RecordingAgent,
  ports: HostPorts,
  calls: PortCalls,
  known: Readonly<HostKnowledge>,
  publishReadiness: (obstacles: readonly StartObstacle[]) => void,
) {
  const { machine, core } = agent;
  const { node, disk, identity } = machine;
  const stored = [...ports.data.keys()].flatMap((guest) => storedRecord(disk, guest) ?? []);
  const records = new ObservedStore(storePorts(disk, calls), stored, (record) => ports.offered(node, record));
  const drbd: DrbdHost = new DrbdHost(
    {
      machine,
      whenAwake: (work) => agent.whenAwake(work),
      isWaived: (guest) => startCheck.waiver(guest) !== undefined,
    },
    ports,
  );
  const base: BasePorts = {
    ...calls.timers,
    self: identity,
    guest: (guest) => core.guest(guest),
    handle: (event) => agent.handle(event),
    log({ code, guest = "", text }) {
      if (code === "HOME_UNCONFIRMED") ports.unconfirmed(node, guest);
      ports.log(machine.name, text);
    },
  };
  const sources = {
    ...base,
    records,
    standing: () => core.summary(machine.now()),
    replicaRules: ports.builds.replicas,
  };
  const recordChanged = (guest: string): void => events.onRecordChanged(guest);
  const host = {
    ...sources,
    ...policyPorts(known),
    ...filePorts(machine, ports, calls),
    ...domainPorts(machine, ports, calls),
    recordChanged,
    isActive: (guest: string) => known.active?.has(guest) === true,
    replicasOf: (guest: string) => replicasOf(sources, guest),
    reachablePeers: () => ports.connectedPeers(node),
    // Only an operator lifts a stop in the model, so that the oracle can judge stops by the answers to commands.
    endStop() {},
    storage: drbd.storage,
    backends: drbd.backends,
  };
  const exchange = new RecordExchange({
    ...host,
    isHypervisor: (name) => ports.members().some((member) => member.host === name && member.hypervisor),

    send(to, notice) {
      ports.notify(node, to, notice);
      return true;
    },
    random: () => ports.random.unit(),
    claimedGuests: () =>
      core
        .gossipEntries(machine.now())
        .flatMap(({ entry: { body } }) => (body?.kind === "guest" && body.epoch > 0 ? body.guest : [])),
  });
  const { renames } = exchange;
  const recorder = new Recorder({
    ...host,
    isRenamed: (guest) => renames.hasMoved(guest),
    publish: (record) => exchange.publish(record),
  });
  // No simulated guest with data has run before Berth and is off.
  const localStates = { obstacles: () => immediately(() => new Map<string, string>()) };
  const startCheck = new StartCheck({
    cachedMetadata: () => undefined,
    ...host,
    localStates,
    recordExchange: exchange,
    onAccepted: recordChanged,
  });
  const diskKeeper = new DiskKeeper({ ...host, admit: () => immediately(() => {}) });
  const replicas = new ReplicaKeeper({
    ...host,
    recorder,
    startCheck,
    activeGuests: () => known.promised && known.active && [...known.active],
    ...flawedKeeperPorts({ ...base, startCheck }, ports.flaws),
  });
  const rejoiner = new Rejoiner({
    ...host,
    diskKeeper,
    replicaKeeper: replicas,
    isHypervisorReachable: () => known.isHypervisorUp,
  });
  const sequence = new StartSequence({ ...host, renames, startCheck, recorder, replicas, diskAccess: diskKeeper });
  const activeGuests = () => new Set(known.active);
  const readiness = new Readiness({
    ...host,
    activeGuests,
    startCheck,
    check: new ReadinessCheck({ ...host, startCheck, replicas, activeGuests }),
    connectedPeers: () => new Set(ports.connectedPeers(node)),
    maxNoticeLength: Number.POSITIVE_INFINITY,
    publish: publishReadiness,
    ...(runsOldRelease(ports.mirrors, node) && { publish() {}, handle() {} }),
  });
  const events = new RecordEvents({ recorder, exchange, renames, replicas, readiness });
  return { exchange, recorder, startCheck, diskKeeper, replicas, rejoiner, sequence, readiness, events };
}

/** Policy describes every simulated guest completely, as a KVM guest whose data must be kept. */
function policyPorts(known: Readonly<HostKnowledge>) {
  const promiseOf = (guest: string) => known.promised?.get(guest);
  const isPromised = (guest: string) => promiseOf(guest) !== undefined;
  const promises = () => [...(known.promised?.values() ?? [])];
  return {
    isPromised,
    isHosted: isPromised,
    promisedGuests: () => promises().map(({ guest }) => guest),
    candidates: () => promises().flatMap(({ guest, eligible, wanted }) => (eligible && wanted !== "down" ? guest : [])),
    promisedDisks: () => undefined,
    promisedId: () => undefined,
    definedUuid: () => undefined,
    promisedUuid: (guest: string) => promiseOf(guest)?.uuid,
    wantedState(guest: string) {
      const wanted = promiseOf(guest)?.wanted ?? "removed";
      return known.promised && (wanted === "suspended" ? "running" : wanted);
    },
    guestsWithUuid: (uuid: string) => promises().flatMap((each) => (each.uuid === uuid ? each.guest : [])),
    modeOf: (guest: string) => promiseOf(guest)?.mode,
    statedXml: () => undefined,
    needsDefinition: () => false,
    isManaged: () => false,
    isDisposable: () => false,
    hasMemory: () => true,
    runsLocally: () => true,
    appliedPolicy: () => undefined,
    setAppliedPolicy: () => {},
    ownAddresses: () => [],
    // No decision of the simulated fleet reads an id, so a draw from its seed would only change its runs.
    randomId: () => crypto.randomUUID(),
    digest: (text: string) => text,
  };
}

/** Shows the oracle each record that reaches the store, whether or not it is kept. */
class ObservedStore extends RecordStore {
  readonly #onOffer: (record: StoredRecord) => void;

  constructor(ports: StorePorts, stored: readonly StoredRecord[], onOffer: (record: StoredRecord) => void) {
    super(ports, stored);
    this.#onOffer = onOffer;
  }

  override offer(record: StoredRecord): ReturnType<RecordStore["offer"]> {
    this.#onOffer(record);
    return super.offer(record);
  }
}
