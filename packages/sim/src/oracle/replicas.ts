/**
 * Checks the liveness of replicated disks: a guest whose current replica is healthy can write again, and regains
 * redundancy when both are healthy. The mirror itself checks safety, by reporting a read or resync that lacks an
 * acknowledged write.
 */
import { decodeRegister, hasSoleReplica, isRecordCurrent } from "@berth/claims";
import type { StateRecord } from "@berth/records/state-record";
import type { Machine } from "../host/machine.ts";
import { isGood, type Mirror } from "../replicas/mirror.ts";
import type { ClaimOracle } from "./claims.ts";

/** The model's maximum time to detect a failed link, plus a margin. */
const stallMs = 20_000;

export class ReplicaOracle {
  readonly mirror: Mirror;
  readonly #claims: ClaimOracle;
  readonly #records: () => readonly StateRecord[];

  constructor(mirror: Mirror, claims: ClaimOracle, records: () => readonly StateRecord[]) {
    this.mirror = mirror;
    this.#claims = claims;
    this.#records = records;
  }

  began({ node }: Machine): void {
    const replica = this.mirror.on(node);
    if (replica !== undefined) this.mirror.use(replica);
  }

  /**
   * Whether this machine must be able to start the guest. Without its peer, the replica must be current in every record
   * that a start may use, with no quorum reset since.
   */
  canStartOn({ node, identity }: Machine): boolean {
    const replica = this.mirror.on(node);
    if (replica === undefined || !isGood(replica) || replica.generation < this.mirror.acknowledged) return false;
    if (this.mirror.isInSync) return true;
    const { number = 0, reset } = this.#claims.latestConfig() ?? {};
    const isCurrent = ({ replicas: [pair] = [] }: StateRecord) =>
      pair !== undefined &&
      pair.isUnverified !== true &&
      pair.config >= number - (reset === undefined ? 1 : 0) &&
      (pair.only ?? identity) === identity &&
      pair.stale !== identity;
    const usable = this.#usableRecords();
    return usable.length > 0 && usable.every(isCurrent);
  }

  /** Returns the liveness problem, if any, of a guest that executes on this machine after the faults are over. */
  livenessViolation({ node, name }: Machine, isPeerAttended: boolean, nowMs: number): string | undefined {
    const { mirror } = this;
    const replica = mirror.on(node);
    if (replica === undefined || !isGood(replica)) return undefined;
    if (nowMs - mirror.acknowledgedMs > stallMs) return `${mirror.guest} executes on ${name}, and its writes hang`;
    if (!mirror.canLink || !isPeerAttended || mirror.replicas.some(({ failures }) => failures > 0)) return undefined;
    if (!mirror.isInSync) return `the replicas of ${mirror.guest} do not resync`;
    const isMarked = this.#usableRecords().some(
      ({ replicas }) => hasSoleReplica(replicas) || replicas?.[0]?.stale !== undefined,
    );
    return isMarked
      ? `the replicas of ${mirror.guest} are in sync, but its record still marks one as stale`
      : undefined;
  }

  #usableRecords(): StateRecord[] {
    const chosen = this.#claims.owner(this.mirror.guest);
    const required = chosen && decodeRegister(this.mirror.guest, chosen.value).run.version;
    return required === undefined ? [] : this.#records().filter((record) => isRecordCurrent(record, required));
  }
}
