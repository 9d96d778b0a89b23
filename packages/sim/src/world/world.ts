import {
  type Configuration,
  type DurableRecord,
  type Extension,
  type Message,
  type Profile,
  type PromisedGuest,
  profiles,
} from "@berth/claims";
import type { StoredRecord } from "@berth/records/state-record";
import type { GuestData } from "../data/guest-data.ts";
import { ModeledGuests } from "../data/modeled-guests.ts";
import type { Notice, StoresNotice } from "../data/notice.ts";
import { isDisplacedKey, isRecordKey } from "../data/record-files.ts";
import { recordText } from "../data/record-text.ts";
import type { Fault } from "../faults/faults.ts";
import { injectFault } from "../faults/injector.ts";
import { type Builds, type LoopFlaws, productionBuilds } from "../host/builds.ts";
import type { Disk, DiskWrite } from "../host/disk.ts";
import type { EndedBy, GuestProcess } from "../host/guest-process.ts";
import type { HostPorts } from "../host/host-ports.ts";
import { Machine } from "../host/machine.ts";
import { isJobKey } from "../jobs/job-files.ts";
import { guestFacts, oracleTimes } from "../oracle/facts.ts";
import { type GuestFacts, Oracle } from "../oracle/oracle.ts";
import { voterOf } from "../oracle/stored-identity.ts";
import { createMirrors } from "../replicas/fleet-mirrors.ts";
import type { Mirror } from "../replicas/mirror.ts";
import { GuestDisk, plainDisk } from "../storage/guest-disk.ts";
import { EventQueue } from "../time/event-queue.ts";
import { entryOf } from "../time/map-entry.ts";
import { Prng } from "../time/prng.ts";
import type { SimulationLog } from "../time/simulation-log.ts";
import { TraceHash } from "../time/trace-hash.ts";
import type { DesiredGuest, Fleet } from "./fleet.ts";
import { type FleetSpec, nodeCount, nodeName } from "./fleet-spec.ts";
import { HostKeys } from "./host-keys.ts";
import { machineDependencies } from "./machine-dependencies.ts";
import { Migration } from "./migration.ts";
import { type Envelope, healthyLink, Network } from "./network.ts";
import { Operator } from "./operator.ts";
import { PeerLinks } from "./peer-links.ts";
import { memberList, promisedGuests } from "./policy.ts";
import type { WorldOptions } from "./world-options.ts";

const bootMs = 15_000;
/** Time until a new member is on every host's member list. */
const memberSpreadMs = 300;

/**
 * A whole fleet in one process: the machines, the network between them, an operator and the oracle.
 *
 * The machines run the product's own protocol code. Their whole environment derives from one seed, so that every run
 * can be replayed.
 */
export class World implements Fleet {
  readonly spec: FleetSpec;
  readonly queue = new EventQueue();
  readonly keys = new HostKeys();
  readonly hash = new TraceHash();
  readonly network: Network<Message | StoresNotice | Extension>;
  readonly machines: readonly Machine[];
  readonly data: ModeledGuests;
  readonly oracle: Oracle;
  readonly operator: Operator;
  readonly profile: Profile;
  readonly random: Prng;
  readonly desiredGuests: readonly DesiredGuest[];
  readonly draining = new Set<number>();
  /** Number of messages sent, by kind. Used for measurements and livelock detection. */
  readonly sentByKind = new Map<string, number>();
  readonly clones: Machine[] = [];
  readonly wipedVoterKeepsName: boolean;
  readonly #log: SimulationLog | undefined;
  readonly #taps: Pick<WorldOptions, "dropped" | "onMessage" | "onNotice" | "onWritten">;
  readonly #steadyHypervisors: boolean;
  readonly #ownGuestsOnly: boolean;
  readonly #guardedIsUnknown: boolean;
  readonly #mirrors = new Map<string, Mirror>();
  /** Set only in fleets that get jobs, or whose guests have data. */
  readonly #links: PeerLinks<Notice> | undefined;
  #disks = new Map<string, GuestDisk>();
  /** By link: when the newest storage report that has arrived was sent. */
  readonly #storesSentMs = new Map<number, number>();
  #byName = new Map<string, Machine>();
  readonly #announcing: Prng;
  #isBootstrapping = false;

  constructor(spec: FleetSpec, options: WorldOptions = {}) {
    this.spec = spec;
    this.#log = options.log;
    this.#taps = options;
    this.#ownGuestsOnly = options.ownGuestsOnly === true;
    this.#guardedIsUnknown = options.guardedIsUnknown === true;
    this.#steadyHypervisors = options.steadyHypervisors === true || spec.timing === "steady";
    this.profile = options.profile ?? profiles[spec.profile];
    this.random = Prng.stream(spec.seed, "world");
    this.#announcing = Prng.stream(spec.seed, "announcements");
    this.desiredGuests = spec.guests.map(({ eligible, comesLater, mode }) => ({
      mode,
      modeChangedAtMs: Number.NEGATIVE_INFINITY,
      wanted: "running",
      promised: comesLater !== true,
      eligible,
    }));
    const size = nodeCount(spec);
    this.network = new Network(this.queue, Prng.stream(spec.seed, "network"), size, (envelope) =>
      this.#arrive(envelope),
    );
    if (spec.timing === "steady") this.network.quality = { ...healthyLink, delayLowMs: 0.5, delayHighMs: 0.5 };
    this.wipedVoterKeepsName = options.wipedVoterKeepsName === true;
    const onDefined = (node: number, guest: string): void =>
      this.machineAt(node).agent?.records?.onDomainEvent(guest, "onDefinitionChanged");
    this.data = new ModeledGuests(spec, onDefined);
    const ports = this.#ports(options.builds ?? productionBuilds, options.loop ?? {});
    const config = firstConfig(spec, this.profile);
    this.machines = Array.from({ length: size }, (_, node) => this.#makeMachine(node, ports, config));
    for (const machine of this.machines) this.#byName.set(machine.name, machine);
    this.oracle = new Oracle(this, oracleTimes(spec, this.profile), this.#facts());
    this.oracle.watchData(this.data);
    // A start that has hung opens whichever domain has the name by then.
    for (const { node, hypervisor } of this.machines)
      for (const name of this.data.reusedNames)
        hypervisor.canOpen.set(name, () => this.data.on(node, name)?.open(node, name) === undefined);
    for (const mirror of createMirrors(this, this.oracle)) this.#mirrors.set(mirror.guest, mirror);
    const { queue, network, machines } = this;
    const deliver = (from: Machine, to: Machine, notice: Notice): void => {
      this.#hashArrival(from, to, notice.kind);
      to.agent?.onNotice(from.identity, notice);
    };
    this.#links =
      this.data.all.length === 0 && ports.jobs === undefined
        ? undefined
        : new PeerLinks({ queue, network, machines, deliver });
    this.oracle.claims.addConfig(config);
    this.operator = new Operator(this);
    createVoters(config, (host) => this.#byName.get(host)?.disk);
    this.#isBootstrapping = true;
    startPreexistingGuests(spec, this.data.first, (node) => this.machineAt(node));
    this.#isBootstrapping = false;
    for (const machine of this.machines) machine.policy = this.policyFor(machine);
    for (let node = 0; node < spec.hosts + spec.witnesses; node++) {
      const soonMs = spec.timing === "steady" ? node : this.random.between(0, 500);
      this.queue.at(options.startsMs?.[node] ?? soonMs, (machine: Machine) => machine.join(), this.machineAt(node));
    }
    this.plan(spec.faults);
  }

  plan(faults: readonly Fault[]): void {
    const inject = (fault: Fault): void => {
      injectFault(this, this.operator, fault);
      this.oracle.outages.faultBegan(fault);
    };
    for (const fault of faults) this.queue.at(fault.atMs, inject, fault);
  }

  get verbose(): boolean {
    return this.#log !== undefined;
  }

  runUntil(untilMs: number): void {
    const { queue, oracle } = this;
    while (oracle.violations.length === 0 && queue.runNext(untilMs));
  }

  log(where: string, text: string): void {
    this.#log?.add(this.queue.nowMs, where, text);
  }

  machineAt(node: number): Machine {
    const machine = this.machines[node];
    if (machine === undefined) throw new RangeError(`there is no machine number ${node}`);
    return machine;
  }

  machineNamed(name: string): Machine | undefined {
    return this.#byName.get(name);
  }

  members(): Machine[] {
    return this.machines.filter(({ member }) => member);
  }

  spreadPolicy(): void {
    for (const machine of this.machines) {
      const delay = this.spec.timing === "steady" ? 100 : this.random.between(10, 3000);
      this.queue.after(delay, (target: Machine) => target.setPolicy(this.policyFor(target)), machine);
    }
  }

  policyFor(machine: Machine): PromisedGuest[] {
    const { isHypervisor } = machine;
    const unnamed = { own: this.#ownGuestsOnly, guarded: this.#guardedIsUnknown };
    return promisedGuests(this.spec, this.desiredGuests, { node: this.#classNodeOf(machine), isHypervisor }, unnamed);
  }

  /** Returns the node number that determines a machine's classes: its own, or for a clone that of its original. */
  #classNodeOf(machine: Machine): number {
    return (this.#byName.get(machine.identity) ?? machine).node;
  }

  /** Connects two machines after a delay, if they can reach each other. Called when a link heals or an agent starts. */
  connect(a: Machine, b: Machine): void {
    if (a === b || !this.network.reaches(a.node, b.node) || !this.network.reaches(b.node, a.node)) return;
    const delay = this.spec.timing === "steady" ? 50 : this.random.between(50, 700);
    this.queue.after(delay, (pair: readonly Machine[]) => this.#connected(pair), [a, b]);
  }

  connectAll(): void {
    const members = this.members();
    for (const [index, a] of members.entries()) for (const b of members.slice(index + 1)) this.connect(a, b);
  }

  #connected([a, b]: readonly Machine[]): void {
    if (a?.agent === undefined || b?.agent === undefined) return;
    a.agent.handle({ kind: "peer-connected", host: b.identity });
    b.agent.handle({ kind: "peer-connected", host: a.identity });
    this.#links?.check(a, b);
  }

  reachedBy(machine: Machine): Machine[] {
    const { network } = this;
    return this.members().filter(
      ({ node, identity, isResponsive: answering }) =>
        answering &&
        identity !== machine.identity &&
        network.reaches(node, machine.node) &&
        network.reaches(machine.node, node),
    );
  }

  restore(machine: Machine, guest: string): boolean {
    this.#isBootstrapping = true;
    const hasStarted = machine.hypervisor.restore(guest);
    this.#isBootstrapping = false;
    return hasStarted;
  }

  spreadMembers(): void {
    const hosts = memberList(this.spec, this.machines);
    for (const { agent } of this.machines) agent?.handle({ kind: "members", hosts });
  }

  #arrive(envelope: Envelope<Message | StoresNotice | Extension>): void {
    const from = this.machineAt(envelope.from);
    const to = this.machineAt(envelope.to);
    if (to.standby !== undefined && isExtension(envelope.message)) {
      if (to.agent === undefined) {
        this.#hashArrival(from, to, envelope.message.kind);
        this.oracle.arrived(to, asRenewal(from, envelope.message));
      }
      if (to.standby.receive(from.identity, envelope.message)) return;
    }
    if (to.agent === undefined) return;
    this.#hashArrival(from, to, envelope.message.kind);
    if (envelope.message.kind === "stores") {
      const { sentMs } = envelope.message;
      const link = from.node * this.machines.length + to.node;
      if (sentMs < (this.#storesSentMs.get(link) ?? 0)) return;
      this.#storesSentMs.set(link, sentMs);
      to.agent.onStores?.(from.identity, envelope.message);
      return;
    }
    if (isExtension(envelope.message)) {
      this.oracle.arrived(to, asRenewal(from, envelope.message));
      to.agent.leaseThread.receive(from.identity, envelope.message);
      return;
    }
    this.oracle.arrived(to, envelope.message);
    to.agent.receive(from.identity, this.keys.checked(envelope.message));
  }

  #hashArrival(from: Machine, to: Machine, kind: string): void {
    this.hash.addTime(this.queue.nowMs);
    this.hash.add(from.node * 64 + to.node);
    this.hash.addName(kind);
  }

  #send(from: Machine, to: string, message: Message | StoresNotice): void {
    if (message.kind !== "stores") {
      this.keys.sign(from, message);
      this.oracle.sent(from, to, message);
    }
    if (to !== "*") {
      const target = this.#byName.get(to);
      if (target !== undefined) this.#sendOne(from, target, message);
      for (const clone of this.clones) if (clone.identity === to) this.#sendOne(from, clone, message);
      return;
    }
    for (const target of this.machines) if (target !== from && target.member) this.#sendOne(from, target, message);
  }

  #sendDatagram(from: Machine, to: string, message: Extension): void {
    if (this.spec.blocksDatagrams === true && to !== from.identity) return;
    this.oracle.sent(from, to, asRenewal(from, message));
    for (const { identity, node, member } of this.machines)
      if (identity === to && member) this.network.send(from.node, node, message, true);
  }

  #sendOne(from: Machine, to: Machine, message: Message | StoresNotice): void {
    this.sentByKind.set(message.kind, (this.sentByKind.get(message.kind) ?? 0) + 1);
    if (message.kind !== "stores" && this.#taps.dropped?.(message) === true) return;
    if (message.kind !== "stores") this.#taps.onMessage?.(to.node, message);
    this.network.send(from.node, to.node, message, false, message.kind === "extending" ? this.#announcing : undefined);
  }

  #ports(builds: Builds, flaws: LoopFlaws): HostPorts {
    const { spec } = this;
    const ids = Prng.stream(spec.seed, "guest ids");
    return {
      queue: this.queue,
      random: Prng.stream(spec.seed, "hosts"),
      builds,
      flaws,
      fleet: "sim",
      adversarial: spec.timing === "adversarial",
      steady: spec.timing === "steady",
      send: (from, to, message) => this.#send(this.machineAt(from), to, message),
      sendDatagram: (from, to, message) => this.#sendDatagram(this.machineAt(from), to, message),
      hasStandby: (node) => spec.withoutStandby?.includes(node) !== true,
      probe: (from, text) =>
        this.members().flatMap(({ node, identity, agent }) => {
          if (agent?.stopped !== false || spec.blocksDatagrams === true) return [];
          if (!this.network.isClear(from, node, true) || !this.network.isClear(node, from, true)) return [];
          return { host: identity, text: agent.leaseThread.respond(this.machineAt(from).identity, text) };
        }),
      notify: (from, to, notice) => {
        const target = this.#byName.get(to);
        if (target !== undefined && this.#links?.send(this.machineAt(from), target, notice))
          this.#taps.onNotice?.(target.node, notice);
      },
      reportStores: (from, notice) => this.#send(this.machineAt(from), "*", notice),
      connectedPeers: (node) => this.#links?.peersOf(this.machineAt(node)).map(({ identity }) => identity) ?? [],
      data: this.data,
      randomId: () => ids.bits().toString(16).padStart(8, "0"),
      mirrors: this.#mirrors,
      jobs: spec.faults.some(({ kind }) => kind === "job") ? () => this.oracle.jobs : undefined,
      offered: (node, record) => {
        const machine = this.machineAt(node);
        if (!this.oracle.offered(machine, record)) return;
        if (this.verbose) this.log(machine.name, recordText(record));
      },
      unconfirmed: (node, guest) => {
        const machine = this.machineAt(node);
        const record = machine.agent?.records?.machines.startCheck.recordOf(guest);
        if (record !== undefined) this.oracle.dataOf(record)?.unconfirmed(machine);
      },
      reported: (node, obstacles) => this.oracle.obstacles?.reported(this.machineAt(node), obstacles),
      log: (where, text) => this.log(where, text),
      verbose: this.verbose,
      members: () => memberList(spec, this.machines),
      reachablePeers: (node) =>
        this.reachedBy(this.machineAt(node)).map(({ identity }) => ({ host: identity, ageMs: 0 })),
      joined: (node) => {
        if (node >= spec.hosts + spec.witnesses)
          this.queue.after(memberSpreadMs, () => this.spreadMembers(), undefined);
      },
      delivered: (node, event) => this.oracle.outages.delivered(this.machineAt(node), event),
      agentStarted: (node) => {
        const machine = this.machineAt(node);
        for (const peer of this.members()) this.connect(machine, peer);
      },
      standbyGaveUp: (node) => this.oracle.outages.standbyGaveUp(this.machineAt(node)),
      startBegan: (node, guest) => this.oracle.outages.startBegan(this.machineAt(node), guest),
      resetHost: (node) => {
        const machine = this.machineAt(node);
        this.oracle.outages.reset(machine);
        machine.addOffReason(1);
        this.queue.after(bootMs, (target: Machine) => target.addOffReason(-1), machine);
      },
      fenceDisk: (host, guest) => {
        for (const machine of this.machines)
          if (machine.identity === host) machine.storage.fence(guest, spec.fenceExpiresLocks);
      },
      fencePower: (host, inc) => {
        for (const machine of this.machines) {
          if (machine.identity !== host || !machine.powered || (machine.feed?.inc ?? 0) > inc) continue;
          this.log(machine.name, "a fence device switches the host off");
          machine.addOffReason(1);
          this.queue.after(bootMs, (target: Machine) => target.addOffReason(-1), machine);
        }
      },
      fenceExpiresLocks: spec.fenceExpiresLocks === true,
      settings: spec.settings ?? {},
      move: (from, action, ended) => new Migration(this, this.random, this.machineAt(from), action, ended),
      coreThrew: (host, error) => {
        const text = error instanceof Error ? (error.stack ?? error.message) : String(error);
        this.oracle.report("CORE_THREW", `${host}: ${text}`);
      },
    };
  }

  #makeMachine(node: number, ports: HostPorts, config: Configuration): Machine {
    const { spec, queue } = this;
    const deps = machineDependencies(
      node,
      {
        spec,
        queue,
        steadyHypervisors: this.#steadyHypervisors,
        diskOf: (guest) => this.#diskOf(this.data.isReused(guest) ? (this.data.on(node, guest)?.name ?? guest) : guest),
      },
      {
        written: (key, value, batch) => this.#written(node, key, value, batch),
        executionChanged: (process, executing) => this.#executionChanged(this.machineAt(node), process, executing),
        requested: (request, guest) => this.oracle.outages.requested(this.machineAt(node), request, guest),
        landed: (process, waking) => {
          if (!waking) this.oracle.writes.landed(process, this.machineAt(node).name);
        },
        ended: (process, by) => this.#ended(this.machineAt(node), process, by),
      },
    );
    return new Machine(deps, ports, config);
  }

  #diskOf(guest: string): GuestDisk {
    const { guests } = this.spec;
    const known = this.#disks.get(guest);
    if (known !== undefined) return known;
    const spec = guests.find(({ name }) => name === guest);
    const own = spec?.twinOf === undefined ? spec : guests[spec.twinOf];
    const name = own?.name ?? guest;
    return entryOf(this.#disks, name, () => new GuestDisk(name, own?.disk ?? plainDisk));
  }

  #executionChanged(machine: Machine, process: GuestProcess, executing: boolean): void {
    this.hash.addTime(this.queue.nowMs);
    this.hash.add(machine.node * 2 + (executing ? 1 : 0));
    this.hash.addName(process.guest);
    if (this.verbose) this.#logExecution(machine, process.guest, executing);
    this.oracle.executionChanged(machine, process, executing, this.#isBootstrapping);
    machine.agent?.records?.onDomainEvent(process.guest, "onLifecycleEvent");
    machine.agent?.observe();
  }

  #ended(machine: Machine, process: GuestProcess, by: EndedBy): void {
    if (this.verbose) this.log(machine.name, `${process.guest} is off (${by})`);
    const oracle = this.oracle.dataOn(machine, process.guest);
    if (by === "shutdown" && oracle?.data.spec.writesAtShutdown === true && oracle.lastWrite?.machine === machine) {
      oracle.data.writeFirmware(machine.node, this.queue.scheduled);
      oracle.changed(machine, process);
    }
    machine.agent?.records?.onDomainEvent(process.guest, "onLifecycleEvent");
    machine.agent?.observe();
  }

  #logExecution(machine: Machine, guest: string, executing: boolean): void {
    this.log(machine.name, executing ? `${guest} EXECUTES here` : `${guest} no longer executes here`);
  }

  #written(node: number, key: string, value: unknown, batch: readonly DiskWrite[]): void {
    this.hash.addTime(this.queue.nowMs);
    this.hash.addName(key);
    this.#taps.onWritten?.(node, key);
    if (isJobKey(key) || isDisplacedKey(key)) return;
    const stored = isRecordKey(key) ? (value as StoredRecord | undefined) : undefined;
    if (stored !== undefined) this.oracle.dataOf(stored)?.written(this.machineAt(node), stored);
    const activates = batch.some((write) => write.key === "voter-active");
    const machine = this.machineAt(node);
    // A register that is copied ahead of a voter change counts as accepted from the activation on.
    const isCopied = !activates && batch.some((write) => write.key.startsWith("voter-page/"));
    if (isCopied && key.startsWith("voter-register/")) return;
    if (key === "voter-active")
      for (const [name, record] of machine.disk.records)
        if (name.startsWith("voter-register/")) this.oracle.written(machine, record as DurableRecord, true);
    this.oracle.written(machine, value as DurableRecord | undefined, activates);
  }

  #facts(): Map<string, GuestFacts> {
    return guestFacts(this.spec.guests, {
      nowMs: () => this.queue.nowMs,
      desired: (index) => this.desiredGuests[index],
    });
  }
}

function firstConfig(spec: FleetSpec, profile: Profile): Configuration {
  const voters = spec.voters.map((node) => {
    const host = nodeName(spec, node);
    return { voter: `${host}-disk1`, host };
  });
  return { number: 1, voters, profile };
}

/** Writes what `berth fleet init` writes: each initial voter's disk gets its voter id and is marked active. */
function createVoters(config: Configuration, diskOf: (host: string) => Disk | undefined): void {
  for (const { voter, host } of config.voters) {
    const disk = diskOf(host);
    disk?.records.set("voter-disk", { kind: "voter-disk", value: { voter } });
    disk?.records.set("voter-active", { kind: "voter-active", value: { cfg: config.number } });
  }
}

/** Each further copy of a guest is a minute younger than the previous one. */
function startPreexistingGuests(
  spec: FleetSpec,
  data: ReadonlyMap<string, GuestData>,
  machineAt: (node: number) => Machine,
): void {
  for (const { name, runsAlreadyOn, replicas } of spec.guests) {
    for (const [index, node] of runsAlreadyOn.entries()) {
      const machine = machineAt(node);
      const files = data.get(name);
      files?.define(node, name, files.promised);
      files?.open(node, name);
      machine.hypervisor.addRunning(name, -60_000 * (runsAlreadyOn.length - index));
      // At boot a replica is secondary, so QEMU could not open it.
      if (replicas === undefined) machine.autostart.add(name);
    }
  }
}

function isExtension(message: { readonly kind: string }): message is Extension {
  return message.kind === "extend" || message.kind === "extended";
}

/** Lets the oracle apply its renewal rules to a lease extension. Negative attempt numbers keep the two apart. */
function asRenewal(from: Machine, { kind, cfg, life, inc, nonce, attempt }: Extension): Message {
  const head = { fleet: "sim", cfg, life, inc, attempt: -attempt };
  if (kind === "extend") return { ...head, kind: "renew", nonce };
  return { ...head, kind: "renew-reply", voter: voterOf(from) ?? "", verdict: { kind: "ack" }, late: [] };
}
