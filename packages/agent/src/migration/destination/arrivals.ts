import type { GuestId, HostId } from "@berth/claims";
import type { GuestCheckpoints } from "@berth/drivers/migration-driver";
import { randomId } from "@berth/p2p/requests";
import { AgentError } from "@berth/runtime/agent-error";
import type { CallRequest, CallResponse } from "../calls.ts";
import { type MigrationContext, withMover } from "../context.ts";
import { Arrival } from "./arrival.ts";

const keptMax = 1_000;

/** Each guest's latest arrival is kept after it ends, because its source may still query it. */
export class Arrivals {
  readonly #context: MigrationContext;
  readonly #last = new Map<GuestId, Arrival>();
  /** Manual migrations for which libvirt has not yet asked the hook whether the process may start. */
  readonly #unstarted = new WeakSet<Arrival>();

  constructor(context: MigrationContext) {
    this.#context = context;
  }

  of(guest: GuestId): Arrival | undefined {
    const arrival = this.#last.get(guest);
    return arrival?.isOver === false ? arrival : undefined;
  }

  async prepare(from: HostId, request: CallRequest<"prepare">): Promise<CallResponse<"prepare">> {
    return (await this.#expect(request.id, request.guest, from, request.pausedByHand)).prepare(request);
  }

  finish(from: HostId, request: CallRequest<"finish">): Promise<CallResponse<"finish">> {
    const arrival = this.#find(from, request.id);
    if (arrival === undefined) throw new AgentError("NOT_FOUND", "the guest is no longer expected");
    return arrival.finish(request);
  }

  landed(from: HostId, id: string): CallResponse<"landed"> {
    const arrival = this.#find(from, id);
    return { over: arrival?.isOver ?? true, cookie: arrival?.cookie };
  }

  /** Only the source of a guest's last migration may change its checkpoints here. */
  async withCheckpoints<Result>(
    from: HostId,
    id: string,
    work: (checkpoints: GuestCheckpoints) => Promise<Result>,
  ): Promise<Result> {
    const arrival = this.#find(from, id);
    if (arrival === undefined) throw new AgentError("NOT_FOUND", "the migration is no longer known");
    return withMover(this.#context, arrival.guest, ({ checkpoints }) => {
      if (checkpoints === undefined)
        throw new AgentError("OPERATION_INVALID", "its hypervisor does not support checkpoints");
      return work(checkpoints);
    });
  }

  /** Removes leftovers of the guest's last stay. Only a source that records snapshots knows that it has none. */
  async forgetHistory(from: HostId, { id, snapshots }: CallRequest<"forgetCheckpoints">): Promise<void> {
    await this.withCheckpoints(from, id, (checkpoints) => checkpoints.forget());
    const guest = this.#find(from, id)?.guest;
    if (snapshots === true && guest !== undefined) await this.#context.metadata.installHistory(guest, "", "replace");
  }

  /** Ends an incoming migration or a link test. */
  drop(from: HostId, id: string): Promise<void> {
    return this.#find(from, id)?.end(true) ?? this.#context.links.close(id);
  }

  /** Admits a migration that libvirt's hook reports and no agent has initiated. Throws the reason for a refusal. */
  async admitManual(guest: GuestId, owner: HostId, acquireDisks: () => Promise<void>): Promise<void> {
    const arrival = await this.#expect(randomId(), guest, owner);
    try {
      await this.#context.rpc.call(owner, "follow", { id: arrival.id, guest, ticket: arrival.ticket });
      await acquireDisks();
      this.#unstarted.add(arrival);
    } catch (error) {
      await arrival.end(true);
      throw error;
    }
  }

  /** Returns true exactly once after {@link admitManual}, to allow the start of the incoming process. */
  takeStart(guest: GuestId): boolean {
    const arrival = this.of(guest);
    return arrival !== undefined && this.#unstarted.delete(arrival);
  }

  tick(): void {
    for (const arrival of this.#last.values()) if (!arrival.isOver) void arrival.poll();
  }

  async stop(): Promise<void> {
    await Promise.all([...this.#last.values()].map((arrival) => arrival.end(false)));
  }

  async #expect(id: string, guest: GuestId, from: HostId, pausedByHand = false): Promise<Arrival> {
    await this.of(guest)?.poll();
    const arrival = new Arrival(this.#context, { id, guest, from }, pausedByHand);
    this.#last.delete(guest);
    for (const [name, { isOver }] of this.#last) if (isOver && this.#last.size >= keptMax) this.#last.delete(name);
    this.#last.set(guest, arrival);
    return arrival;
  }

  #find(from: HostId, id: string): Arrival | undefined {
    return [...this.#last.values()].find((arrival) => arrival.id === id && arrival.from === from);
  }
}
