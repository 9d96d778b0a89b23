/**
 * SCSI-3 persistent reservations as a fence. A key names a host and its incarnation, so a preemption that comes late cannot cut off a
 * host that has rejoined. Hosts only register until the first failover takes the reservation: until then, one that has not registered
 * yet keeps its access.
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
   * The device nodes on the unit whose guests have no process here.
   * @throws unless this host has a lease, and every guest on the unit that has a process here is its own
   */
  readonly idleDevices: (unit: ScsiUnit) => readonly string[];
}

export interface Preemption {
  readonly formerOwners: readonly Incarnation[];
  readonly requireClaim: () => void;
}

export function reservationKey({ host, inc }: Incarnation): bigint {
  return (BigInt(`0x${hash("sha256", host).slice(0, 8)}`) << 32n) | BigInt.asUintN(32, BigInt(inc));
}

/** Also the keys of its earlier incarnations, which a path that was down may have kept. */
function isKeyOf(key: bigint, owner: Incarnation): boolean {
  return key >= reservationKey({ ...owner, inc: 0 }) && key <= reservationKey(owner);
}

export class ScsiReservations {
  readonly #host: Registrant;
  readonly #queues = new Map<string, Promise<unknown>>();
  readonly #waiting = new Map<string, Promise<void>>();

  constructor(host: Registrant) {
    this.#host = host;
  }

  /** Before a start or an arrival: lets this host write to the unit, and keeps the former owners from it. */
  secure(unit: ScsiUnit, preemption: Preemption): Promise<void> {
    return this.#enqueue(unit, JSON.stringify(preemption.formerOwners), async () => {
      const key = reservationKey(this.#host.incarnation());
      const path = await this.#register(unit, unit.paths, key);
      if (preemption.formerOwners.length > 0) await preempt(unit, path, key, preemption);
    });
  }

  /** Registers paths that are new or were preempted. Only reads the keys while there are none. */
  maintain(unit: ScsiUnit): Promise<void> {
    return this.#enqueue(unit, "maintain", async () => {
      const { paths } = unit;
      if (paths.length === 0) return;
      const key = reservationKey(this.#host.incarnation());
      const keys = await Promise.any(paths.map((path) => new SgPersist(path, this.#host.run).keys())).catch(firstError);
      if (keys.filter((each) => each === key).length < paths.length) await this.#register(unit, paths, key);
    });
  }

  /** @returns a path that is registered. One that fails is left to `maintain`. */
  async #register(unit: ScsiUnit, nodes: readonly string[], key: bigint): Promise<SgPersist> {
    if (nodes.length === 0) throw new AgentError("OPERATION_FAILED", `no path to SCSI unit ${unit.id} is up`);
    let drained: Promise<void> | undefined;
    const registering = nodes.map(async (node) => {
      const path = new SgPersist(node, this.#host.run);
      if (await path.isRegistered(key)) return path;
      drained ??= this.#drain(unit);
      await drained;
      // The lease may have ended meanwhile.
      this.#host.idleDevices(unit);
      await path.register(key);
      return path;
    });
    await Promise.allSettled(registering);
    return Promise.any(registering).catch(firstError);
  }

  /** A registration would let through whatever the kernel still holds of guests that have moved on. Until then the target refuses it. */
  async #drain(unit: ScsiUnit): Promise<void> {
    const nodes = this.#host.idleDevices(unit);
    if (nodes.length === 0) return;
    await this.#host.run(["blockdev", "--flushbufs", ...nodes], { package: "util-linux" });
    const busy = nodes.find((node) => !/\s0$/.test(readAttribute(`/sys/class/block/${node.slice(5)}/inflight`) ?? ""));
    if (busy !== undefined) throw new AgentError("REFUSED", `${busy} still has writes in flight`);
  }

  /** One operation at a time for each unit. Equal ones that have not begun are done once, as for all guests of a lost host. */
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
