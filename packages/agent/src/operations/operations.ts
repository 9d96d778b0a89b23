/** The single path for local and remote operator commands: authorize, validate, audit, execute. */

import type { HostEvent, HostId, OperatorCommand } from "@berth/claims";
import { type AuditEntry, appendAuditAsync } from "@berth/fleet/membership/audit-trail";
import { holdAgainst } from "@berth/fleet/membership/holds";
import type { NoticeChannel, RemoteCommand } from "@berth/p2p/agent-notice";
import type { FleetHome } from "@berth/p2p/member-document";
import type { PeerNetwork } from "@berth/p2p/peer-network";
import type { StartCheck } from "@berth/records/start/start-check";
import { reasonOf } from "@berth/runtime/agent-error";
import type { AgentConfig } from "@berth/runtime/config/agent-config";
import type { Caller } from "../core/rpc.ts";
import type { FleetLoad } from "../load/fleet-load.ts";
import type { CallRequest, moveCalls } from "../migration/calls.ts";
import type { MoveRequests } from "../migration/source/move-requests.ts";
import type { AgentSnapshot, RolloutSnapshot } from "../status/agent-snapshot.ts";
import { awaitStored } from "./await-stored.ts";
import { authoriseCallTo, checkRequest, type OperationRequest, type Plan } from "./check-request.ts";
import { operationOf } from "./command-table.ts";
import { guestsOwnedBy } from "./guest-checks.ts";
import { awaitStopOrder, type GuestPowerDependencies, rebootGuest } from "./guest-power.ts";
import type { MaintenanceCheck } from "./maintenance-check.ts";
import { orderToStore, storedDrainFailure } from "./orders-to-store.ts";
import { type orderCalls, RemoteCommands } from "./remote-commands.ts";
import { remoteFailure } from "./remote-failure.ts";
import { stepEvent } from "./step-event.ts";
import { type StoredOrder, StoredOrders } from "./stored-orders.ts";
import { runWorkflow, type WorkflowPort } from "./workflows.ts";

export interface OperationsDependencies extends GuestPowerDependencies {
  readonly home: Pick<FleetHome, "self" | "stateDir">;
  readonly agent: Pick<AgentConfig, "remoteOrders">;
  readonly network: NoticeChannel & Pick<PeerNetwork, "members">;
  readonly protocol: { handle(event: HostEvent): void; stored(): Promise<boolean> };
  readonly startCheck: Pick<StartCheck, "accept">;
  readonly maintenance?: Pick<MaintenanceCheck, "onRequest">;
  readonly load?: Pick<FleetLoad, "measured">;
  readonly rpc: Caller<typeof moveCalls & typeof orderCalls>;
  readonly moves: {
    readonly departures: { readonly requests: Pick<MoveRequests, "start" | "cancel" | "cancelDrain"> };
  };
}

export interface SnapshotSource {
  snapshot(): AgentSnapshot;
  rollout?(): RolloutSnapshot;
}

type Entry = Omit<AuditEntry, "at">;

export const anonymous = "a user of the local socket";

export class Operations {
  readonly remoteCommands: RemoteCommands;
  readonly storedOrders: StoredOrders;
  /** Whether this host is being drained. Restored from the store when the agent starts. */
  draining = false;
  readonly #deps: OperationsDependencies;
  readonly #source: SnapshotSource;
  readonly #port: WorkflowPort = {
    check: async (request) => this.#check(request, this.#deps.home.self),
    operate: (request) => this.submit(request),
    snapshot: async () => this.#source.snapshot(),
    books: async () => this.#source.snapshot().books?.() ?? { hosts: [], guests: [] },
    measuredLoad: async () => this.#deps.load?.measured(this.#source.snapshot()),
    move: async (host, call, body) => {
      authoriseCallTo(host, this.#source.snapshot());
      if (call === "plan") return this.#deps.rpc.call(host, "plan", body as CallRequest<"plan">) as never;
      await this.submit({ host, command: { ...(body as CallRequest<"start">), kind: "move" } });
      return {} as never;
    },
  };

  constructor(deps: OperationsDependencies, source: SnapshotSource) {
    const { home, rpc, eventLog } = deps;
    this.#deps = deps;
    this.#source = source;
    this.remoteCommands = new RemoteCommands({
      rpc,
      self: home.self,
      members: () => source.snapshot().members.members,
      peers: () => source.snapshot().peers,
      execute: (command, from, operator) => this.#receiveAudited({ command, operator }, from),
      record: (entry) => this.#record(entry),
      log: (text, host, level) => eventLog.write({ level, code: "OPERATOR", host, text }),
      nowMs: () => performance.now(),
    });
    this.storedOrders = new StoredOrders(deps, {
      deliver: (order) => this.#obey(order),
      isDraining: () => this.draining,
    });
    rpc.register({
      startMoves: (from, request) => this.#receive({ command: { ...request, kind: "move" } }, from),
      cancelMove: (from, request) => this.#receive({ command: { ...request, kind: "cancel-move" } }, from),
    });
  }

  /** Resolves once the command is accepted, which may be before it completes. @throws AgentError */
  async submit(request: OperationRequest): Promise<Plan> {
    const { self } = this.#deps.home;
    const workflow = runWorkflow(this.#port, { ...request, operator: auditEntry(request, self).operator });
    if (workflow !== undefined) return workflow;
    const plan = this.#check(request, self);
    if (request.dry_run === true || (plan.unchanged === true && plan.steps.length === 0)) return plan;
    if (plan.host !== self) return this.#forward(request, plan);
    // Not awaited: a failing disk must not block recovery, nor may the state change between validation and fencing.
    this.#recordInBackground(auditEntry(request, self));
    this.#run(request, plan, self);
    await awaitStored(this.#deps.protocol, plan.steps);
    if (plan.reboots !== undefined) await rebootGuest(this.#deps, plan.reboots);
    for (const step of plan.steps) if (step.kind === "stop") await awaitStopOrder(this.#deps, step.guest);
    return plan;
  }

  /** Passes one step to the protocol. The agent's own commands, such as a change of voters, enter here. */
  execute(command: OperatorCommand): void {
    const { eventLog, protocol, moves } = this.#deps;
    eventLog.write(stepEvent(command));
    if (command.kind === "drain" || command.kind === "undrain") this.draining = command.kind === "drain";
    protocol.handle({ kind: "operator", command });
    if (command.kind === "undrain") moves.departures.requests.cancelDrain();
    this.storedOrders.onExecuted(command.kind);
  }

  audit(act: string, operator = anonymous): void {
    this.#recordInBackground({ operator, act, reason: `requested on ${this.#deps.home.self}` });
  }

  auditRefusal({ operator, act }: Pick<Entry, "operator" | "act">, from: HostId, error: unknown): void {
    const reason = reasonOf(error);
    this.#recordInBackground({ operator, act: `refused: ${act}`, reason: `requested on ${from}: ${reason}` });
    this.#deps.eventLog.write({
      level: "warning",
      code: "OPERATOR",
      text: `refused "${act}" from ${operator} on ${from}: ${reason}`,
    });
  }

  /** Handles a migration command from another host. The command is executed only after its audit entry is on disk. */
  async #receive(request: OperationRequest, from: HostId): Promise<Record<string, never>> {
    const plan = this.#check(request, from);
    await this.#record(auditEntry(request, from));
    this.#run(request, plan, from);
    return {};
  }

  /** `RemoteCommands` has already audited the command. */
  async #receiveAudited(request: OperationRequest, from: HostId): Promise<void> {
    const plan = this.#check(request, from);
    if (plan.reboots !== undefined) await rebootGuest(this.#deps, plan.reboots);
    this.#run(request, plan, from);
    await awaitStored(this.#deps.protocol, plan.steps);
  }

  /** Refused dry runs are audited too, because the CLI stops at its dry run. */
  #check(request: OperationRequest, from: HostId): Plan {
    const { home, agent } = this.#deps;
    try {
      return checkRequest(request, this.#source.snapshot(), from === home.self ? undefined : agent);
    } catch (error) {
      this.auditRefusal(auditEntry(request, from), from, error);
      throw error;
    }
  }

  #run(request: OperationRequest, { steps, acceptsData }: Plan, from: HostId): void {
    const { eventLog, moves, startCheck } = this.#deps;
    if (acceptsData) startCheck.accept(acceptsData.guest, auditEntry(request, from).operator, acceptsData.overlay);
    const { migration } = operationOf(request.command);
    if (migration !== undefined) {
      const { operator, act } = auditEntry(request, from);
      eventLog.write({ level: "info", code: "OPERATOR", host: from, text: `${operator} on ${from} requested: ${act}` });
      migration.execute(request.command, moves.departures.requests);
    }
    for (const step of steps) {
      if (step.kind === "maintenance") this.#deps.maintenance?.onRequest(step.slot);
      this.execute(step);
    }
  }

  async #forward(request: OperationRequest, plan: Plan): Promise<Plan> {
    const { host, steps, reboots } = plan;
    const { home, rpc } = this.#deps;
    const { migration } = operationOf(request.command);
    const entry = auditEntry(request, home.self);
    if (migration !== undefined) {
      this.#recordInBackground({ ...entry, act: `ask ${host} to ${entry.act}` });
      await rpc.call(host, migration.call, request.command as CallRequest<typeof migration.call>);
    }
    for (const step of reboots === undefined ? steps : [reboots]) {
      const command = step as RemoteCommand;
      const outcome = await this.remoteCommands.send(host, command, entry.operator);
      if (outcome.kind === "taken") continue;
      const snapshot = this.#source.snapshot();
      const failure = remoteFailure(host, outcome, snapshot);
      if (outcome.kind !== "not-reached") throw failure;
      const kind = orderToStore(request.command, host, snapshot, failure);
      this.storedOrders.add({ host, command: kind, operator: entry.operator });
      this.#recordInBackground({ ...entry, act: `store for ${host}: ${kind}` });
      if (kind === "drain") throw storedDrainFailure(host, failure);
      return { ...plan, stored: true };
    }
    return plan;
  }

  /** Takes effect before it returns its promise, so that a host which has just booted claims no guest first. */
  async #obey({ command: kind, operator, from, host }: StoredOrder): Promise<boolean> {
    const { agent, protocol } = this.#deps;
    const snapshot = this.#source.snapshot();
    if (agent.remoteOrders && holdAgainst({ kind }, host, snapshot.claims) !== undefined) return false;
    if (agent.remoteOrders && kind === "drain" && !this.draining) {
      // Nobody has seen a plan, so the drain restarts no guest.
      const terms = { live: guestsOwnedBy(host, snapshot).map(({ guest }) => guest), down: [] };
      protocol.handle({ kind: "operator", command: { kind: "drain-terms", terms } });
    }
    const reason = `requested on ${from} while this host was unreachable`;
    await this.#receiveAudited({ command: { kind }, operator }, from).then(
      () => this.#recordInBackground({ operator, act: kind, reason }),
      // A refused order is over too.
      () => {},
    );
    return true;
  }

  #record(entry: Entry): Promise<void> {
    return appendAuditAsync(this.#deps.home.stateDir, { at: new Date().toISOString(), ...entry });
  }

  #recordInBackground(entry: Entry): void {
    this.#record(entry).catch((error: unknown) => {
      const text = `"${entry.act}" could not be added to the audit trail: ${reasonOf(error)}`;
      this.#deps.eventLog.write({ level: "warning", code: "AUDIT", text });
    });
  }
}

function auditEntry({ command, operator }: OperationRequest, from: HostId): Entry {
  const { describe, detail } = operationOf(command);
  const reason = [`requested on ${from}`, detail?.(command)].filter((part) => part !== undefined).join(", ");
  return {
    operator: ("operator" in command ? command.operator : operator) ?? anonymous,
    act: describe(command),
    reason: ("reason" in command && command.reason) || reason,
  };
}
