/** The protocol decides when a guest migrates and when its copy may run; this directory only transfers the guest. */

import { type Action, eitherPassed, type GuestId, type LogEvent } from "@berth/claims";
import type { HostKey } from "@berth/p2p/identity/host-key";
import { reasonOf } from "@berth/runtime/agent-error";
import { unfinishedMarkPath } from "@berth/storage";
import type { HostContext } from "../core/host-context.ts";
import type { RpcHandlers } from "../core/rpc.ts";
import type { Service } from "../core/service.ts";
import type { ActionResult } from "../guests/action-executor.ts";
import type { MoveItem, moveCalls } from "./calls.ts";
import type { MigrationContext, MigrationDependencies } from "./context.ts";
import { Arrivals } from "./destination/arrivals.ts";
import { examine } from "./destination/examine.ts";
import { type DiskEntry, DiskLedger } from "./disks/disk-ledger.ts";
import { settleDisks } from "./disks/disk-settling.ts";
import { FleetLinks } from "./link/fleet-links.ts";
import { MigrationList } from "./migration-list.ts";
import { Departures } from "./source/departures.ts";
import { planMove } from "./source/plan-move.ts";

interface Dependencies extends MigrationDependencies, Pick<HostContext, "home" | "network"> {
  readonly key: HostKey;
}

export class MigrationService implements Service {
  readonly arrivals: Arrivals;
  readonly departures: Departures;
  readonly #context: MigrationContext;
  readonly #settling = new Map<string, Promise<string | undefined>>();

  /** @throws AgentError STATE_FILE_CORRUPT */
  constructor(dependencies: Dependencies) {
    const { config, agent, home, network, key } = dependencies;
    const listen = agent.listen.length > 0 ? agent.listen : home.listen;
    dependencies.rpc.register(this.#callHandlers());
    this.#context = {
      ...dependencies,
      self: home.self,
      links: new FleetLinks({ network, key: key.signer, listen, settings: agent.moves, runDir: agent.runDir }),
      ledger: new DiskLedger(config.stateDir),
      board: new MigrationList(home.self),
    };
    this.arrivals = new Arrivals(this.#context);
    this.departures = new Departures(this.#context);
  }

  get items(): readonly MoveItem[] {
    return this.#context.board.items;
  }

  /** Every action passes through here; `performDefault` executes those that no migration affects. Never rejects. */
  async perform(action: Action, performDefault: () => Promise<ActionResult>): Promise<ActionResult> {
    const { guest } = action;
    if (action.kind === "cancel-move") {
      this.departures.of(guest)?.cancel(action.why);
      return { outcome: "done" };
    }
    if (action.kind !== "move" && action.kind !== "start-paused" && action.kind !== "resume") return performDefault();
    const arrival = this.arrivals.of(guest);
    if (action.kind === "resume" && arrival !== undefined) {
      if (!arrival.isPostCopy) return performDefault();
      if (eitherPassed(action.notAfter, this.#context.clock.now())) return { outcome: "too-late" };
      await arrival.land();
      return { outcome: "done" };
    }
    if (action.kind === "move" && arrival?.isPostCopy === true)
      return { outcome: "failed", reason: "it is still arriving" };
    await arrival?.end(false);
    const reason = await this.#clear(guest);
    if (reason !== undefined) return { outcome: "failed", reason };
    return action.kind === "move" ? this.departures.move(action) : performDefault();
  }

  /** Whether the guest was handed over. Its local process will never run again and is about to end. */
  hasLeft(guest: GuestId): boolean {
    return this.departures.of(guest)?.hasLeft === true;
  }

  /** Whether an unresolved migration leaves it uncertain which host has the current copy of the guest's local disks. */
  hasUnresolvedDisks(guest: GuestId): boolean {
    return this.#context.ledger.open.some((entry) => entry.guest === guest);
  }

  /** Must be called with each log event of the protocol. */
  onProtocolEvent({ code, guest, text }: LogEvent): void {
    if (code === "MOVE_FAILED" && guest !== undefined) this.departures.requests.failed(guest, text);
  }

  start(): void {
    void this.#context.links.direct.cutLeftovers();
    this.departures.requests.resumeDrain();
  }

  tick(): void {
    this.arrivals.tick();
    this.departures.requests.tick();
    for (const entry of this.#context.ledger.open) void this.#settle(entry);
  }

  async stop(): Promise<void> {
    const ended = Promise.all([this.departures.stop(), this.arrivals.stop()]);
    this.#context.links.stop();
    await ended;
    this.#context.links.stop();
  }

  /** Waits for the last migration's cleanup. @returns the reason, if any, why the disks here must not be used */
  async #clear(guest: GuestId): Promise<string | undefined> {
    if (this.hasLeft(guest)) await this.departures.of(guest)?.over;
    const open = this.#context.ledger.open.filter((entry) => entry.guest === guest);
    return (await Promise.all(open.map((entry) => this.#settle(entry)))).find((reason) => reason !== undefined);
  }

  async #settle(entry: DiskEntry): Promise<string | undefined> {
    const { id, guest, peer } = entry;
    if (this.departures.of(guest)?.id === id || this.arrivals.of(guest)?.id === id) return undefined;
    const markers = entry.side === "arriving" ? entry.paths.map(unfinishedMarkPath) : [];
    const describeUnresolved = (error: unknown) =>
      `a migration was interrupted, and its disks here may be incomplete or older than those on ${peer} (${reasonOf(error)}); ` +
      `to use them anyway, remove ${[this.#context.ledger.fileOf(id), ...markers].join(" ")}`;
    const settling =
      this.#settling.get(id) ??
      settleDisks(this.#context, entry)
        .then(() => undefined, describeUnresolved)
        .finally(() => this.#settling.delete(id));
    this.#settling.set(id, settling);
    return settling;
  }

  /** `Operations` registers the omitted calls. */
  #callHandlers(): Omit<RpcHandlers<typeof moveCalls>, "startMoves" | "cancelMove"> {
    const taken = () => ({});
    return {
      plan: (_from, request) => planMove(this.#context, request),
      listMoves: () => ({ items: this.#context.board.items }),
      examine: (from, request) => this.#clear(request.guest).then(() => examine(this.#context, from, request)),
      knock: (from, { id }) => this.#context.links.admitTrial(id, from),
      knockDirect: (_from, { id }) => this.#context.links.admitDirectTrial(id),
      prepare: (from, request) => this.arrivals.prepare(from, request),
      finish: (from, request) => this.arrivals.finish(from, request),
      landed: (from, { id }) => this.arrivals.landed(from, id),
      drop: (from, { id }) => this.arrivals.drop(from, id).then(taken),
      forgetCheckpoints: (from, request) => this.arrivals.forgetHistory(from, request).then(taken),
      defineCheckpoint: async (from, { id, xml, validate }) => ({
        intact: await this.arrivals.withCheckpoints(from, id, (each) => each.redefine(xml, validate)),
      }),
      outcome: (_from, { id }) => this.departures.outcome(id),
      follow: (from, request) => this.departures.follow(from, request).then(taken),
    };
  }
}
