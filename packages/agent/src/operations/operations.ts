/** What people ask of this host, here or by way of another one: written down, told to the protocol, or passed on. */
import type { GuestId, HostId, OperatorCommand } from "@berth/claims";
import type { RemoteCommand } from "@berth/p2p/agent-notice";
import type { MemberDocument } from "@berth/p2p/member-document";
import { reasonOf } from "@berth/runtime/agent-error";
import type { AuditEntry } from "../fleet/audit-trail.ts";
import { auditEntryOf, recordActLater } from "../fleet/audit-trail.ts";
import { heldText, holdAgainst, refuseHeld } from "../fleet/holds.ts";
import { OrderExchange } from "../fleet/order-exchange.ts";
import type { HostContext } from "../host/host-context.ts";
import type { NoticeHandlers, Service } from "../host/service.ts";
import { operatorNote } from "./operator-note.ts";
import { orderRefusal } from "./order-refusal.ts";

/** What the agent knows and this does not. */
export interface OperationsLinks {
  readonly members: () => MemberDocument;
  readonly tell: (command: OperatorCommand) => void;
}

type Context = Pick<HostContext, "agent" | "home" | "network" | "eventLog" | "ownership">;

export class Operations implements Service {
  readonly handlers: NoticeHandlers = {
    order: (from, notice) => this.orders.take(from, notice),
    "order-answer": (from, notice) => this.orders.take(from, notice),
  };
  readonly orders: OrderExchange;
  /** Survives a restart of the agent, by its store. */
  draining = false;
  readonly #parts: Context;
  readonly #tell: (command: OperatorCommand) => void;

  constructor(components: Context, { members, tell }: OperationsLinks) {
    const { home, network, eventLog } = components;
    this.#parts = components;
    this.#tell = tell;
    this.orders = new OrderExchange({
      channel: network,
      self: home.self,
      members: () => members().members,
      peers: () => network.members(),
      carryOut: (command) => this.#carryOut(command),
      record: (entry) => recordActLater(home.stateDir, { at: new Date().toISOString(), ...entry }),
      note: (text, host, level) => eventLog.write({ level, code: "OPERATOR", host, text }),
      nowMs: () => performance.now(),
    });
  }

  stop(): void {
    this.orders.stop();
  }

  /** Asked on this host. @throws AgentError REFUSED */
  operate(command: OperatorCommand, asker?: Pick<AuditEntry, "operator" | "reason">): void {
    const { home, eventLog } = this.#parts;
    refuseHeld(this.#holdAgainst(command));
    const entry = { ...auditEntryOf(command, home.self, new Date().toISOString()), ...asker };
    recordActLater(home.stateDir, entry).catch((error: unknown) => {
      const text = `"${entry.act}" could not be written down: ${reasonOf(error)}`;
      eventLog.write({ level: "warning", code: "AUDIT", text });
    });
    this.execute(command);
  }

  /** Written down already, or no person's. */
  execute(command: OperatorCommand): void {
    this.#parts.eventLog.write(operatorNote(command));
    if (command.kind === "drain" || command.kind === "undrain") this.draining = command.kind === "drain";
    this.#tell(command);
  }

  #holdAgainst(command: OperatorCommand) {
    const { home, ownership } = this.#parts;
    return holdAgainst(command, home.self, ownership.standing());
  }

  /** An order of another host. */
  #carryOut(command: RemoteCommand): string | undefined {
    const hold = this.#holdAgainst(command);
    if (hold !== undefined) return heldText(hold);
    const { home, agent, ownership } = this.#parts;
    const self: HostId = home.self;
    const guest = (name: GuestId) => ownership.guest(name);
    const { hypervisor } = home;
    const refusal = orderRefusal(command, { self, hypervisor, remoteOrders: agent.remoteOrders, guest });
    if (refusal === undefined) this.execute(command);
    return refusal;
  }
}
