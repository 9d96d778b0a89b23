import {
  type Action,
  compareStateVersions,
  type GuestObservation,
  type Host,
  type HostEvent,
  hasSoleReplica,
  isRecordCurrent,
  nextStateVersion,
  type RecordedReplicas,
  type StartObstacle,
} from "@berth/claims";
import type { HostPorts, ProcessHost } from "../host/host-ports.ts";
import { ReplicaService } from "../replicas/replica-service.ts";
import type { GuestData } from "./guest-data.ts";
import {
  type Notice,
  newerOverlay,
  obstacleOf,
  type StateRecord,
  type StoredRecord,
  storedKey,
} from "./state-record.ts";

export interface RecordingAgent {
  readonly machine: ProcessHost;
  readonly core: Host;
  handle(event: HostEvent): void;
  /** Runs `work` unless the process has ended. A stopped process runs it when it continues. */
  whenAwake(work: () => void): void;
}

/** These timings match the real agent's. */
const debounceMs = 20;
const recordWaitMs = 1_000;
const exchangeMs = 30_000;
const readinessMs = 5_000;

export class RecordService {
  readonly replicas: ReplicaService;
  readonly #agent: RecordingAgent;
  readonly #machine: ProcessHost;
  readonly #ports: HostPorts;
  readonly #held = new Map<string, StoredRecord>();
  /** Pending changes to the store, which run one at a time. */
  readonly #changes: ((done: () => void) => void)[] = [];
  /** Guests that the last poll found active. */
  readonly #active = new Set<string>();
  /** For each peer, the creation time of the newest readiness report received from it. */
  readonly #reportedMs = new Map<string, number>();
  #obstacles: readonly StartObstacle[] = [];

  constructor(agent: RecordingAgent, ports: HostPorts) {
    this.#agent = agent;
    this.#machine = agent.machine;
    this.#ports = ports;
    this.replicas = new ReplicaService(agent, ports, this);
    for (const guest of ports.data.keys()) {
      const stored = agent.machine.disk.records.get(storedKey(guest)) as StoredRecord | undefined;
      if (stored !== undefined) this.#held.set(guest, stored);
    }
  }

  start(): void {
    this.replicas.start();
    this.#checkReadiness();
    this.#every(readinessMs, () => {
      this.#checkReadiness();
      this.#report("*");
    });
    this.#every(exchangeMs, () => this.#exchange());
  }

  onPeerConnected(peer: string): void {
    for (const guest of this.#ports.data.keys()) this.#request(peer, guest);
    this.#report(peer);
  }

  onNotice(from: string, notice: Exclude<Notice, { kind: "stores" }>): void {
    if (notice.kind === "state-record") {
      const { record } = notice;
      this.#serially((done) => (this.#isNewer(record) ? this.#store(record, false, done) : done()));
    } else if (notice.kind === "state-want") {
      const record = this.#held.get(notice.guest)?.record;
      if (record !== undefined && !isRecordCurrent(notice.held, record)) this.#send(from, record);
    } else if (notice.atMs >= (this.#reportedMs.get(from) ?? 0)) {
      this.#reportedMs.set(from, notice.atMs);
      this.#agent.handle({ kind: "readiness", host: from, obstacles: notice.obstacles });
    }
  }

  /** Records state before `next` passes the poll to the protocol, which immediately releases or resumes guests. */
  onPolled(observed: readonly GuestObservation[], next: () => void): void {
    let waiting = 1;
    const done = (): void => {
      waiting -= 1;
      if (waiting === 0) next();
    };
    for (const data of this.#ports.data.values()) {
      const state = observed.find(({ guest }) => guest === data.name)?.state ?? "off";
      const hasStopped = state === "off" && this.#active.delete(data.name);
      const isStart = state === "paused" && this.#agent.core.guest(data.name)?.needsRecord === true;
      if (state !== "off") this.#active.add(data.name);
      if (hasStopped || isStart) {
        waiting += 1;
        this.#record(data, isStart, done);
      } else if (state !== "off") this.#after(debounceMs, () => this.#record(data, false, () => {}));
    }
    done();
  }

  /** Restores the definition and firmware state from the record. If the start is refused, `next` gets the reason. */
  prepareStart({ guest, requires }: Extract<Action, { kind: "start-paused" }>, next: (refusal?: string) => void): void {
    const data = this.#ports.data.get(guest);
    if (data === undefined) {
      next();
      return;
    }
    const isCurrent = (): boolean => isRecordCurrent(this.#held.get(guest)?.record, requires);
    const admitted = (refusal?: string): void => {
      if (refusal === undefined) this.#serially((done) => this.#restore(data, done, next));
      else next(refusal);
    };
    const check = (waitedMs: number): void => {
      if (isCurrent()) this.replicas.admit(guest, admitted);
      else if (waitedMs < recordWaitMs) this.#after(100, () => check(waitedMs + 100));
      else next(`its last state was recorded on ${requires?.host}, and that record has not reached this host`);
    };
    if (!isCurrent()) this.#request("*", guest);
    check(0);
  }

  onStarted(guest: string, next: () => void): void {
    const data = this.#ports.data.get(guest);
    if (data === undefined) next();
    else this.#record(data, true, next);
  }

  held(guest: string): StateRecord | undefined {
    return this.#held.get(guest)?.record;
  }

  /** Updates only the replica state in the guest's record, with the result of `find`. */
  amend(guest: string, find: (found: (replicas: readonly RecordedReplicas[]) => void) => void, next: () => void): void {
    this.#serially((done) =>
      find((found) => {
        const finish = (): void => {
          done();
          next();
        };
        const stored = this.#held.get(guest);
        const base = stored?.record ?? this.#describeDefined(guest);
        const replicas = this.replicas.of(guest).amended(found);
        if (base === undefined || replicas === undefined) {
          finish();
          return;
        }
        const view = this.#agent.core.guest(guest);
        const version = nextStateVersion(
          this.#machine.identity,
          view?.claim?.epoch ?? 0,
          stored?.record,
          view?.record?.version,
        );
        const record = { ...base, ...version, replicas };
        this.#ports.recorded(record);
        this.#store(record, stored?.applied ?? true, () => {
          for (const peer of this.#peers()) this.#send(peer, record);
          this.#agent.handle({ kind: "recorded", guest, version, hasSoleReplica: hasSoleReplica(replicas) });
          finish();
        });
      }),
    );
  }

  #describeDefined(guest: string): Content | undefined {
    const data = this.#ports.data.get(guest);
    if (data === undefined) return undefined;
    const { definition, firmware } = data.on(this.#machine.node);
    const image = data.at(this.#machine.node, definition);
    return image && { guest, definition, image, firmwareFile: firmware, firmware: firmware.generation };
  }

  #restore(data: GuestData, done: () => void, next: (refusal?: string) => void): void {
    const { node } = this.#machine;
    const files = data.on(node);
    const held = this.#held.get(data.name);
    const path = held === undefined || held.applied ? files.definition : held.record.definition;
    const refusal = obstacleOf(data, node, held?.record, path)?.why ?? newerOverlay(data, node, path);
    const finish = (): void => {
      done();
      if (refusal !== undefined) this.replicas.onStartEnded(data.name, false);
      next(refusal);
    };
    if (refusal === undefined) {
      files.definition = path;
      files.opened = data.at(node, path);
      if (held?.record.firmware !== undefined && held.record.firmwareFile !== files.firmware)
        files.firmware = { generation: held.record.firmware };
    }
    if (refusal === undefined && held?.applied === false) this.#store(held.record, true, finish);
    else finish();
  }

  #record(data: GuestData, isStart: boolean, next: () => void): void {
    this.#serially((done) =>
      this.#commit(data, isStart, () => {
        done();
        next();
      }),
    );
  }

  #commit(data: GuestData, isStart: boolean, done: () => void): void {
    const guest = data.name;
    const content = this.#describe(data, isStart);
    if (content === undefined) {
      done();
      return;
    }
    const view = this.#agent.core.guest(guest);
    const claimed = view?.record?.version;
    const stored = this.#held.get(guest);
    const held = stored?.record;
    const next = nextStateVersion(this.#machine.identity, this.#ownEpoch(guest), held, claimed);
    const isOwn = held !== undefined && stored?.applied === true && held.host === next.host;
    const isCurrent = isOwn && held.epoch === next.epoch && isSame(held, content) && isRecordCurrent(held, claimed);
    const record = isCurrent ? held : { ...content, ...next };
    const isOtherData = held?.host !== next.host || held.image !== content.image || held.serial !== claimed?.serial;
    const announce = (): void => {
      const version = { epoch: record.epoch, serial: record.serial, host: record.host };
      const isSole = hasSoleReplica(record.replicas);
      if (isSole || !isRecordCurrent(claimed, version))
        this.#agent.handle({
          kind: "recorded",
          guest,
          version,
          blocksResume: isStart && isOtherData,
          ...(isSole && { hasSoleReplica: true }),
        });
      done();
    };
    if (isCurrent) {
      announce();
      return;
    }
    this.#ports.recorded(record);
    this.#store(record, true, () => {
      for (const peer of this.#peers()) this.#send(peer, record);
      announce();
    });
  }

  /** Returns `undefined` while this host's hypervisor may have older state than the existing record. */
  #describe(data: GuestData, isStart: boolean): Content | undefined {
    const { node, identity, hypervisor } = this.#machine;
    const guest = data.name;
    const view = this.#agent.core.guest(guest);
    if (view?.owned !== true || !hypervisor.libvirtdUp) return undefined;
    const stored = this.#held.get(guest);
    const held = stored?.record;
    const claimed = view.record?.version;
    const isOwn = held?.host === identity;
    if (!isStart && !isOwn && Math.max(this.#ownEpoch(guest), claimed?.epoch ?? 0) < (held?.epoch ?? 0))
      return undefined;
    const process = hypervisor.processes.get(guest);
    const isLive = process !== undefined && (isStart || !["starting", "isolated"].includes(view.phase));
    const isSettled = isOwn && stored?.applied === true && isRecordCurrent(held, claimed);
    const image = isLive ? data.imageOf(node, process) : isSettled ? held?.image : undefined;
    const { definition, firmware } = data.on(node);
    const replicas = held?.replicas && { replicas: this.replicas.of(guest).recorded };
    return image && { guest, definition, image, firmwareFile: firmware, firmware: firmware.generation, ...replicas };
  }

  /** A fenced owner may already know its successor's claim, whose epoch it must not use. */
  #ownEpoch(guest: string): number {
    const claim = this.#agent.core.guest(guest)?.claim;
    return claim?.owner === this.#machine.identity ? claim.epoch : 0;
  }

  #isNewer(record: StateRecord): boolean {
    const held = this.#held.get(record.guest)?.record;
    const order = held === undefined ? 1 : compareStateVersions(record, held);
    return order > 0 || (order === 0 && held?.firmware === undefined && record.firmware !== undefined);
  }

  #store(record: StateRecord, applied: boolean, done: () => void): void {
    const value: StoredRecord = { kind: "state-record", record, applied };
    this.#machine.disk.write([{ key: storedKey(record.guest), value }], () =>
      this.#agent.whenAwake(() => {
        this.#held.set(record.guest, value);
        this.#checkReadiness();
        done();
      }),
    );
  }

  #send(to: string, record: StateRecord): void {
    const isWitness = this.#ports.members().some(({ host, hypervisor }) => host === to && !hypervisor);
    const isSecret = isWitness && this.#ports.data.get(record.guest)?.spec.firmware === true;
    const sent = isSecret ? { ...record, firmware: undefined } : record;
    this.#ports.notify(this.#machine.node, to, { kind: "state-record", record: sent });
  }

  #request(peer: string, guest: string): void {
    const record = this.#held.get(guest)?.record;
    const held = this.#machine.isHypervisor && record?.firmware === undefined ? undefined : record;
    this.#ports.notify(this.#machine.node, peer, { kind: "state-want", guest, held });
  }

  /** Requests newer records from each guest's owner, or from any peer if the owner is unreachable. */
  #exchange(): void {
    const peers = this.#peers();
    if (peers.length === 0) return;
    const any = this.#ports.random.pick(peers);
    for (const guest of this.#ports.data.keys()) {
      const view = this.#agent.core.guest(guest);
      if (view?.owned !== true) this.#request(peers.find((peer) => peer === view?.claim?.owner) ?? any, guest);
    }
  }

  #checkReadiness(): void {
    const { node, identity, isHypervisor } = this.#machine;
    if (!isHypervisor) return;
    const obstacles = [...this.#ports.data].flatMap(
      ([guest, data]) => this.replicas.obstacle(guest) ?? obstacleOf(data, node, this.#held.get(guest)?.record) ?? [],
    );
    if (JSON.stringify(obstacles) === JSON.stringify(this.#obstacles)) return;
    this.#obstacles = obstacles;
    this.#report("*");
    this.#agent.handle({ kind: "readiness", host: identity, obstacles });
  }

  #report(to: string): void {
    if (!this.#machine.isHypervisor) return;
    const atMs = this.#ports.queue.nowMs;
    this.#ports.notify(this.#machine.node, to, { kind: "readiness", atMs, obstacles: this.#obstacles });
  }

  #peers(): string[] {
    return this.#ports.reachablePeers(this.#machine.node).map(({ host }) => host);
  }

  #serially(change: (done: () => void) => void): void {
    const done = (): void => {
      this.#changes.shift();
      this.#changes[0]?.(done);
    };
    if (this.#changes.push(change) === 1) change(done);
  }

  #after(ms: number, work: () => void): void {
    this.#ports.queue.after(ms, () => this.#agent.whenAwake(work), undefined);
  }

  #every(ms: number, work: () => void): void {
    this.#after(ms, () => {
      work();
      this.#every(ms, work);
    });
  }
}

type Content = Omit<StateRecord, "epoch" | "serial" | "host">;

function isSame(a: Content, b: Content): boolean {
  return (
    a.definition === b.definition &&
    a.image === b.image &&
    a.firmwareFile === b.firmwareFile &&
    a.firmware === b.firmware &&
    JSON.stringify(a.replicas) === JSON.stringify(b.replicas)
  );
}
