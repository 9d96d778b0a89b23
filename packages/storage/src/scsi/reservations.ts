/**
 * Fencing by SCSI-3 persistent reservations. A key encodes a host and its incarnation, so a delayed preemption cannot
 * cut off a host that has rejoined. Hosts only register until the first failover takes the reservation; until then, a
 * host that has not registered yet keeps its access.
 */
import { hash } from "node:crypto";
import type { HostId } from "@berth/claims";
import { AgentError } from "@berth/runtime/agent-error";
import { readAttribute } from "../kernel-files.ts";
import type { RunTool } from "../run-tool.ts";
import type { ScsiUnit } from "./scsi-units.ts";
import { SgPersist } from "./sg-persist.ts";

export interface Incarnation {
  readonly host: HostId;
  readonly inc: number;
}

export interface Registrant {
  readonly run: RunTool;
  readonly incarnation: () => Incarnation;
  /**
   * Returns the device nodes on the unit whose guests have no process on this host.
   * @throws unless this host has a lease and owns every guest on the unit that has a process here
   */
  readonly idleDevices: (unit: ScsiUnit) => readonly string[];
}

export interface Preemption {
  readonly formerOwners: readonly Incarnation[];
  readonly requireClaim: () => void;
}

function reservationKey({ host, inc }: Incarnation): bigint {
  return (BigInt(`0x${hash("sha256", host).slice(0, 8)}`) << 32n) | BigInt.asUintN(32, BigInt(inc));
}

/** Earlier incarnations count too, because a path that was down may have kept an earlier key. */
function isKeyOf(key: bigint, owner: Incarnation): boolean {
  return key >= reservationKey({ ...owner, inc: 0 }) && key <= reservationKey(owner);
}

export class ScsiReservations {
  readonly #host: Registrant;
  readonly #queues = new Map<string, Promise<unknown>>();
  /** For each unit: its paths and this host's keys when every path was last found to be registered. */
  readonly #verified = new Map<string, string>();
  readonly #waiting = new Map<string, Promise<void>>();

  constructor(host: Registrant) {
    this.#host = host;
  }

  /** Lets this host write to the unit and preempts the former owners, before a start or an incoming migration. */
  secure(unit: ScsiUnit, preemption: Preemption): Promise<void> {
    return this.#enqueue(unit, JSON.stringify(preemption.formerOwners), async () => {
      const key = reservationKey(this.#host.incarnation());
      // One path is enough for a start. `maintain` retries the others.
      const path = await Promise.any(await this.#register(unit, key)).catch(firstError);
      if (preemption.formerOwners.length > 0) await preempt(unit, path, key, preemption);
    });
  }

  /**
   * Checks and registers each path whenever the paths or the unit's registrations have changed. The number of keys alone
   * proves nothing, because a path that has gone keeps its key. @throws if any path stays unregistered
   */
  maintain(unit: ScsiUnit): Promise<void> {
    return this.#enqueue(unit, "maintain", async () => {
      const { paths } = unit;
      if (paths.length === 0) return;
      const key = reservationKey(this.#host.incarnation());
      const stateNow = async () => {
        const keys = await Promise.any(paths.map((path) => new SgPersist(path, this.#host.run).keys())).catch(
          firstError,
        );
        const count = keys.filter((each) => each === key).length;
        return count < paths.length ? undefined : [key, count, unit.generation, ...paths].join();
      };
      if ((await stateNow()) === (this.#verified.get(unit.id) ?? "")) return;
      this.#verified.delete(unit.id);
      await Promise.all(await this.#register(unit, key));
      this.#verified.set(unit.id, (await stateNow()) ?? "");
    });
  }

  /** @returns the settled outcome for each path */
  async #register(unit: ScsiUnit, key: bigint): Promise<readonly Promise<SgPersist>[]> {
    const nodes = unit.paths;
    if (nodes.length === 0) throw new AgentError("OPERATION_FAILED", `no path to SCSI unit ${unit.id} is up`);
    let drained: Promise<void> | undefined;
    const registering = nodes.map(async (node) => {
      const path = new SgPersist(node, this.#host.run);
      if (await path.isRegistered(key)) return path;
      drained ??= this.#drain(unit);
      await drained;
      // Check again, because the lease may have expired during the flush; `idleDevices` throws in that case.
      this.#host.idleDevices(unit);
      await path.register(key);
      return path;
    });
    await Promise.allSettled(registering);
    return registering;
  }

  /**
   * Flushes writes that the kernel still holds for guests that have left this host. The target rejects those writes
   * only until this host registers, so they must be gone before that.
   */
  async #drain(unit: ScsiUnit): Promise<void> {
    const nodes = this.#host.idleDevices(unit);
    if (nodes.length === 0) return;
    await this.#host.run(["blockdev", "--flushbufs", ...nodes], { package: "util-linux" });
    const busy = nodes.find((node) => !/\s0$/.test(readAttribute(`/sys/class/block/${node.slice(5)}/inflight`) ?? ""));
    if (busy !== undefined) throw new AgentError("REFUSED", `${busy} still has writes in flight`);
  }

  /** Identical operations that have not started yet, as for all guests of a failed host, are merged into one. */
  #enqueue(unit: ScsiUnit, what: string, work: () => Promise<void>): Promise<void> {
    const name = `${unit.id} ${what}`;
    const waiting = this.#waiting.get(name);
    if (waiting !== undefined) return waiting;
    const done = Promise.resolve(this.#queues.get(unit.id)).then(() => {
      this.#waiting.delete(name);
      return work();
    });
    this.#waiting.set(name, done);
    this.#queues.set(unit.id, Promise.allSettled([done]));
    return done;
  }
}

async function preempt(unit: ScsiUnit, path: SgPersist, key: bigint, { formerOwners, requireClaim }: Preemption) {
  const victims = async () =>
    new Set((await path.keys()).filter((each) => formerOwners.some((owner) => isKeyOf(each, owner))));
  const fail = (why: string) => new AgentError("OPERATION_FAILED", `SCSI unit ${unit.id} ${why}`);
  const requireOurType = (type: string | undefined) => {
    if (!/^Write Exclusive, (?:registrants only|all registrants)/i.test(type ?? ""))
      throw fail(type === undefined ? "did not accept a reservation" : `has another program's reservation (${type})`);
  };
  const found = await path.reservation();
  if (found === undefined) {
    requireClaim();
    await path.reserve(key);
  } else requireOurType(found);
  for (const victim of await victims()) {
    requireClaim();
    await path.preempt(key, victim);
  }
  const [left, type] = await Promise.all([victims(), path.reservation()]);
  if (left.size > 0) throw fail(`still lets ${formerOwners.map(({ host }) => host).join(" or ")} write`);
  requireOurType(type);
}

function firstError(error: AggregateError): never {
  throw error.errors[0];
}
