/**
 * Models one guest's disk with a replica on each of two hosts, like DRBD with protocol C and `fencing
 * resource-and-stonith`. This is the kernel's side, which knows nothing of claims or state records.
 */
import type { ObservedReplicas } from "@berth/claims";
import type { EventQueue } from "../time/event-queue.ts";
import type { Prng } from "../time/prng.ts";

export interface MirrorSpec {
  readonly nodes: readonly [number, number];
  /** Whether partitions of the fleet's network also cut the replication link. @default false (a dedicated link) */
  readonly sharesNetwork?: boolean;
  /** How long each side takes to detect a failed link. @default random each time */
  readonly noticeMs?: readonly [number, number];
  /** A host on an old release, which knows no readiness or records, and drops the state version from the register. */
  readonly oldReleaseOn?: number;
}

export type HandlerResult = "recorded" | "pending" | "refused";

/** Returns the result, or undefined while the agent is working on the request. */
export type HandlerRequest = () => HandlerResult | undefined;

export interface MirrorPorts {
  readonly queue: EventQueue;
  readonly random: Prng;
  isAwake(node: number): boolean;
  reaches(from: number, to: number): boolean;
  /** Whether the owner's copy of the guest executes on this node. */
  executes(node: number): boolean;
  /** Makes one request from the `fence-peer` handler to the agent. */
  fencePeer(node: number): HandlerRequest;
  log(node: number, text: string): void;
  lost(text: string): void;
}

export interface Replica {
  readonly node: number;
  /** Number of the last write that the replica contains. */
  generation: number;
  disk: "good" | "inconsistent";
  /** Number of active faults that detach the disk. */
  failures: number;
  isPrimary: boolean;
  link: "connected" | "waiting" | "standalone";
  noticesAtMs: number | undefined;
  /** Whether the metadata records the peer as outdated, in which case no handler is called. */
  knowsPeerOutdated: boolean;
  isSuspended: boolean;
  /** Whether the replica has started its own data generation. */
  hasDiverged: boolean;
  crashedAsPrimary: boolean;
  discards: boolean;
  handler:
    | { readonly session: number; readonly done: (isOutdated: boolean) => void; request?: HandlerRequest }
    | undefined;
  isPromoting: boolean;
  /** The peer's role when the link last worked. */
  sawPeerPrimary: boolean;
  /** Whether the agent's list of acquired disks has the replica. That list is in tmpfs. */
  isAcquired: boolean;
}

const tickMs = 100;

export class Mirror {
  readonly guest: string;
  readonly spec: MirrorSpec;
  readonly replicas: readonly [Replica, Replica];
  /** Number of the last write that was acknowledged to the guest. `acknowledgedMs` is its time. */
  acknowledged = 0;
  acknowledgedMs = 0;
  /** Number of active faults that cut the link. */
  cuts = 0;
  readonly #ports: MirrorPorts;
  #writes = 0;
  #session = 0;
  #resync: { readonly target: Replica; readonly endsMs: number } | undefined;

  constructor(guest: string, spec: MirrorSpec, ports: MirrorPorts) {
    this.guest = guest;
    this.spec = spec;
    this.#ports = ports;
    this.replicas = [newReplica(spec.nodes[0]), newReplica(spec.nodes[1])];
    ports.queue.after(tickMs, () => this.#tick(), undefined);
  }

  on(node: number): Replica | undefined {
    return this.replicas.find((replica) => replica.node === node);
  }

  get isLinked(): boolean {
    return this.canLink && this.replicas.every(({ link }) => link === "connected");
  }

  get canLink(): boolean {
    const [a, b] = this.spec.nodes;
    const { isAwake, reaches } = this.#ports;
    const isRouted = this.spec.sharesNetwork !== true || (reaches(a, b) && reaches(b, a));
    return this.cuts === 0 && isRouted && isAwake(a) && isAwake(b);
  }

  get isInSync(): boolean {
    return this.isLinked && this.replicas.every(isGood);
  }

  observe(replica: Replica): ObservedReplicas {
    const { isPrimary, link, knowsPeerOutdated } = replica;
    const isPeerGood = !knowsPeerOutdated && (!this.isLinked || isGood(this.#peerOf(replica)));
    return { isPrimary, isUpToDate: isGood(replica), isPeerInSync: link === "connected" && isPeerGood };
  }

  /** Undefined without a connection. A replica that has not noticed a dead link reports the role that it last saw. */
  peerRole(replica: Replica): "primary" | "secondary" | undefined {
    if (replica.link !== "connected") return undefined;
    return (this.isLinked ? this.#peerOf(replica).isPrimary : replica.sawPeerPrimary) ? "primary" : "secondary";
  }

  /** Like `drbdadm disconnect --force`. */
  disconnect(replica: Replica): void {
    this.#disconnect(replica, "standalone");
  }

  /** Promotes a replica for a start. Fails if the peer is connected and primary. */
  promote(replica: Replica, done: (isPrimary: boolean) => void): void {
    if (!isGood(replica) || replica.isPromoting || replica.isPrimary) {
      done(isGood(replica) && replica.isPrimary);
      return;
    }
    if (replica.link === "connected" && !this.isLinked) this.#disconnect(replica, "waiting");
    const finish = (isAllowed: boolean): void => {
      replica.isPromoting = false;
      replica.isPrimary = isAllowed && !(replica.link === "connected" && this.#peerOf(replica).isPrimary);
      if (replica.isPrimary) replica.discards = false;
      if (replica.isPrimary && replica.link !== "connected") replica.hasDiverged = true;
      this.#ports.log(replica.node, replica.isPrimary ? "is primary" : "is not promoted");
      done(replica.isPrimary);
    };
    replica.isPromoting = true;
    if (replica.link === "connected" || replica.knowsPeerOutdated) finish(true);
    else replica.handler = { session: this.#session, done: finish };
  }

  /** Promotes the destination of a migration, so that both replicas are primary. */
  promoteSecond(node: number): boolean {
    const replica = this.on(node);
    if (replica === undefined || !this.isInSync) return false;
    replica.isPrimary = true;
    return true;
  }

  /** Demotes a replica. Its suspended writes land on this replica alone, and are never acknowledged. */
  demote(replica: Replica): void {
    if (replica.isSuspended) replica.hasDiverged = true;
    Object.assign(replica, { isPrimary: false, isSuspended: false, handler: undefined });
    this.#ports.log(replica.node, "is secondary");
  }

  reconnect(replica: Replica, discards: boolean): void {
    if (replica.link === "standalone" && !replica.isPromoting) Object.assign(replica, { link: "waiting", discards });
  }

  powerOff(node: number): void {
    const replica = this.on(node);
    if (replica === undefined) return;
    replica.crashedAsPrimary ||= replica.isPrimary;
    Object.assign(replica, { isPrimary: false, isSuspended: false, isPromoting: false, discards: false });
    Object.assign(replica, { handler: undefined, isAcquired: false });
    this.#disconnect(replica, "waiting");
  }

  /** @param keepsMetadata whether the failure went unrecorded, so that the disk returns appearing up to date */
  failDisk(node: number, by: 1 | -1, keepsMetadata: boolean): void {
    const replica = this.on(node);
    if (replica === undefined) return;
    // Never fail the last good copy, because no protocol could survive that.
    if (by > 0 && !this.isInSync && replica.failures === 0) return;
    replica.failures = Math.max(0, replica.failures + by);
    if (by > 0 && !keepsMetadata) replica.disk = "inconsistent";
  }

  use(replica: Replica): void {
    const peer = this.#peerOf(replica);
    const { node, link } = replica;
    if (replica.isSuspended || !this.#ports.executes(node)) return;
    const source = isGood(replica) ? replica : this.isLinked && isGood(peer) ? peer : undefined;
    if (source === undefined) return;
    if (!replica.isPrimary) this.#ports.lost(`${this.guest} executes on a secondary`);
    if (source.generation < this.acknowledged)
      this.#ports.lost(`${this.guest} reads write ${source.generation}, and ${this.acknowledged} was acknowledged`);
    if (link === "connected" && !this.isLinked) return;
    this.#writes += 1;
    const written = this.isLinked ? this.replicas.filter(isGood) : [replica];
    for (const each of written) each.generation = this.#writes;
    if (written.length === 1) source.hasDiverged = true;
    this.acknowledged = this.#writes;
    this.acknowledgedMs = this.#ports.queue.nowMs;
  }

  #tick(): void {
    this.#ports.queue.after(tickMs, () => this.#tick(), undefined);
    for (const replica of this.replicas) {
      if (!this.#ports.isAwake(replica.node)) continue;
      this.#watchLink(replica);
      this.#runHandler(replica);
      this.use(replica);
    }
    const isReady = ({ link, handler }: Replica) =>
      link === "waiting" && (handler === undefined || this.#ports.random.chance(0.5));
    if (this.canLink && this.replicas.every(isReady)) this.#handshake();
    if (this.isLinked) this.#advanceResync();
  }

  #watchLink(replica: Replica): void {
    const { queue, random } = this.#ports;
    if (this.isLinked) replica.sawPeerPrimary = this.#peerOf(replica).isPrimary;
    if (replica.link !== "connected" || this.isLinked) {
      replica.noticesAtMs = undefined;
      return;
    }
    const fixedMs = this.spec.noticeMs?.[this.replicas.indexOf(replica)];
    replica.noticesAtMs ??= queue.nowMs + (fixedMs ?? random.pick([500, 3_000, 15_000]) * random.unit());
    // If the network works, a peer that has left the session responds with a reset.
    if (this.canLink || queue.nowMs >= replica.noticesAtMs) this.#disconnect(replica, "waiting");
  }

  #disconnect(replica: Replica, link: Replica["link"]): void {
    Object.assign(replica, { link, noticesAtMs: undefined });
    this.#resync = undefined;
    this.#ports.log(replica.node, "has lost its peer");
    if (!replica.isPrimary || replica.knowsPeerOutdated || !isGood(replica)) return;
    replica.isSuspended = true;
    const done = (isOutdated: boolean): void => {
      if (isOutdated) Object.assign(replica, { isSuspended: false, hasDiverged: true });
    };
    replica.handler = { session: this.#session, done };
  }

  /** The handler's result takes a tick to reach the kernel, which ignores it if the peer has reconnected since. */
  #runHandler(replica: Replica): void {
    const { handler } = replica;
    if (handler === undefined) return;
    const answer = handler.request === undefined ? "pending" : handler.request();
    if (answer === "pending") handler.request = this.#ports.fencePeer(replica.node);
    if (answer === "pending" || answer === undefined) return;
    replica.handler = undefined;
    const isOutdated = answer === "recorded" && handler.session === this.#session;
    this.#ports.log(replica.node, `fence-peer handler exits: ${answer}`);
    replica.knowsPeerOutdated ||= isOutdated;
    handler.done(isOutdated);
  }

  #handshake(): void {
    const target = this.#targetOfHandshake();
    const isRefused =
      target === "split brain" ||
      (target?.isPrimary === true && isGood(target)) ||
      this.replicas.every(({ isPrimary }) => isPrimary);
    for (const replica of this.replicas)
      Object.assign(replica, { link: isRefused ? "standalone" : "connected", discards: false });
    if (isRefused) return;
    this.#session += 1;
    this.#ports.log(this.spec.nodes[0], "is connected to its peer");
    for (const replica of this.replicas)
      Object.assign(replica, { isSuspended: false, knowsPeerOutdated: false, crashedAsPrimary: false });
    if (target !== undefined && target.failures === 0) this.#beginResync(target);
  }

  #targetOfHandshake(): Replica | "split brain" | undefined {
    const { replicas } = this;
    const damaged = replicas.find((replica) => !isGood(replica));
    if (damaged !== undefined) return damaged;
    if (replicas.every(({ hasDiverged }) => hasDiverged)) {
      const yielding = replicas.filter(({ discards }) => discards);
      return yielding.length === 1 ? yielding[0] : "split brain";
    }
    const source =
      replicas.find(({ hasDiverged }) => hasDiverged) ?? replicas.find(({ crashedAsPrimary }) => crashedAsPrimary);
    return source && this.#peerOf(source);
  }

  #beginResync(target: Replica): void {
    const { queue, random } = this.#ports;
    const source = this.#peerOf(target);
    if (!isGood(source)) return;
    if (source.generation < this.acknowledged)
      this.#ports.lost(
        `the replica with write ${this.acknowledged} of ${this.guest} is overwritten by one with ${source.generation}`,
      );
    Object.assign(target, { disk: "inconsistent", hasDiverged: false });
    source.knowsPeerOutdated = true;
    const takesMs = this.spec.noticeMs === undefined ? random.pick([200, 3_000, 10_000]) * random.unit() : 5_000;
    this.#resync = { target, endsMs: queue.nowMs + takesMs };
    this.#ports.log(target.node, "begins to resync");
  }

  #advanceResync(): void {
    const behind = this.replicas.find((each) => !isGood(each) || each.generation < this.#peerOf(each).generation);
    if (behind === undefined || behind.failures > 0) this.#resync = undefined;
    else if (this.#resync === undefined) this.#beginResync(behind);
    else if (this.#ports.queue.nowMs >= this.#resync.endsMs) {
      const source = this.#peerOf(behind);
      Object.assign(behind, { disk: "good", generation: source.generation });
      Object.assign(source, { hasDiverged: false, knowsPeerOutdated: false });
      this.#resync = undefined;
      this.#ports.log(behind.node, "has finished its resync");
    }
  }

  #peerOf(replica: Replica): Replica {
    return this.replicas[replica === this.replicas[0] ? 1 : 0];
  }
}

export function runsOldRelease(mirrors: ReadonlyMap<string, Mirror>, node: number): boolean {
  return [...mirrors.values()].some(({ spec }) => spec.oldReleaseOn === node);
}

export function isGood({ disk, failures }: Replica): boolean {
  return disk === "good" && failures === 0;
}

function newReplica(node: number): Replica {
  return {
    node,
    generation: 0,
    disk: "good",
    failures: 0,
    isPrimary: false,
    link: "connected",
    noticesAtMs: undefined,
    knowsPeerOutdated: false,
    isSuspended: false,
    hasDiverged: false,
    crashedAsPrimary: false,
    discards: false,
    handler: undefined,
    isPromoting: false,
    sawPeerPrimary: false,
    isAcquired: false,
  };
}
