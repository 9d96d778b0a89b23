/**
 * Keeps a cordon or drain for a host that is unreachable. Every member stores the orders and passes them on, so the host
 * learns of its own from the first peer that it meets. An order says nothing about whether its host is dead.
 */

import { existsSync } from "node:fs";
import { join } from "node:path";
import { endsWith, type FleetHost, type HostId, hostEndings, isReplaced } from "@berth/claims";
import { fleetPaths } from "@berth/fleet/membership/fleet-files";
import { hostReports, type Report } from "@berth/p2p/schemas/host-reports";
import { reasonOf } from "@berth/runtime/agent-error";
import { writeFileAtomically } from "@berth/runtime/state/atomic-file";
import { z } from "zod";
import type { HostContext } from "../core/host-context.ts";
import { readJsonFile } from "../core/json-file.ts";
import type { NoticeHandlers, Service } from "../core/service.ts";

export type StoredOrder = Report<"stored-orders">["orders"][number];

export interface OrderDependencies extends Pick<HostContext, "eventLog"> {
  readonly home: Pick<HostContext["home"], "self" | "stateDir">;
  readonly network: Pick<HostContext["network"], "sendNotice" | "broadcastNotice">;
}

export interface OrderPorts {
  /** Executes an order for this host. Resolves to false if it must be tried again. */
  deliver(order: StoredOrder): Promise<boolean>;
  isDraining(): boolean;
}

const fileSchema = z.object(hostReports["stored-orders"].shape);

export class StoredOrders implements Service {
  readonly handlers: NoticeHandlers = { "stored-orders": (_from, { orders }) => this.#merge(orders) };
  readonly #deps: OrderDependencies;
  readonly #ports: OrderPorts;
  readonly #path: string;
  readonly #delivering = new Set<string>();
  /** The newest order by host and subject. A finished order stays, so that an outdated copy cannot return. */
  #orders: ReadonlyMap<string, StoredOrder>;
  #members: readonly FleetHost[] = [];

  constructor(dependencies: OrderDependencies, ports: OrderPorts) {
    this.#deps = dependencies;
    this.#ports = ports;
    this.#path = fleetPaths(dependencies.home.stateDir).storedOrders;
    this.#orders = new Map(readJsonFile(this.#path, fileSchema)?.orders.map((order) => [keyOf(order), order]));
  }

  get waiting(): readonly StoredOrder[] {
    return [...this.#orders.values()].filter(({ isDone }) => !isDone);
  }

  /** Returns once the order is on this host's disk. File system errors propagate. */
  add(request: Pick<StoredOrder, "host" | "command" | "operator">): void {
    const serial = Math.max(Date.now(), (this.#orders.get(keyOf(request))?.serial ?? 0) + 1);
    const addressee = this.#identityOf(request.host);
    const orders = new Map(this.#orders).set(keyOf(request), {
      ...request,
      ...(addressee && { addressee }),
      from: this.#deps.home.self,
      serial,
      isDone: false,
    });
    this.#write(orders);
    this.#publish(orders);
  }

  /** A command that this host executes replaces a waiting order, unless it only ends the drain of the last shutdown. */
  onExecuted(command: string): void {
    const order = this.#orders.get(keyOf({ host: this.#deps.home.self, command }));
    if (order?.isDone !== false || this.#delivering.has(keyOf(order))) return;
    if (command === "undrain" && this.#isDrainedByShutdown()) this.tick();
    else this.#merge([{ ...order, isDone: true }]);
  }

  tick(): void {
    for (const order of this.waiting.filter(({ host }) => host === this.#deps.home.self)) {
      // The boot ends the drain of the last shutdown, and would end this one with it.
      if (order.command === "drain" && this.#ports.isDraining() && this.#isDrainedByShutdown()) continue;
      if (!this.#delivering.has(keyOf(order))) void this.#deliver(order);
    }
  }

  onPeerUp(host: HostId): void {
    if (this.#orders.size > 0) this.#deps.network.sendNotice(host, this.#notice());
  }

  onMembers(members: readonly FleetHost[]): void {
    const endings = hostEndings(this.#members, members);
    this.#members = members;
    const endingOf = (order: StoredOrder) => {
      if (!members.some(({ host }) => host === order.host)) return "removal";
      // An order for the new installation can arrive before the list that names it.
      return order.addressee === undefined || this.#isForAnother(order) ? endings.get(order.host) : undefined;
    };
    const ended = this.waiting.filter((order) => endsWith("stored orders", endingOf(order)));
    this.#merge(ended.map((order) => ({ ...order, isDone: true })));
  }

  #identityOf(name: HostId) {
    return this.#members.find(({ host }) => host === name)?.identity;
  }

  #isForAnother({ host, addressee }: StoredOrder): boolean {
    return isReplaced(addressee, this.#identityOf(host));
  }

  async #deliver(order: StoredOrder): Promise<void> {
    this.#delivering.add(keyOf(order));
    // Only the host itself is sure to know which installation has its name.
    const isDone = this.#isForAnother(order) || (await this.#ports.deliver(order));
    this.#delivering.delete(keyOf(order));
    if (isDone) this.#merge([{ ...order, isDone }]);
  }

  #merge(received: readonly StoredOrder[]): void {
    const newer = received.filter((order) => supersedes(order, this.#orders.get(keyOf(order))));
    if (newer.length === 0) return;
    const orders = new Map([...this.#orders, ...newer.map((order) => [keyOf(order), order] as const)]);
    try {
      this.#write(orders);
    } catch (error) {
      const text = `${this.#path} cannot be written, so only the other hosts keep the orders: ${reasonOf(error)}`;
      this.#deps.eventLog.write({ level: "warning", code: "OPERATOR", text });
    }
    this.#publish(orders);
    this.tick();
  }

  #write(orders: ReadonlyMap<string, StoredOrder>): void {
    writeFileAtomically(this.#path, `${JSON.stringify({ version: 1, orders: [...orders.values()] })}\n`);
  }

  #publish(orders: ReadonlyMap<string, StoredOrder>): void {
    this.#orders = orders;
    this.#deps.network.broadcastNotice(this.#notice());
  }

  #notice() {
    return { kind: "stored-orders", version: 1, orders: [...this.#orders.values()] } as const;
  }

  /** `deploy/host-shutdown.sh` writes this file, and removes it after its `berth undrain`. */
  #isDrainedByShutdown(): boolean {
    return existsSync(join(this.#deps.home.stateDir, "drained-by-shutdown"));
  }
}

function keyOf({ host, command }: { readonly host: HostId; readonly command: string }): string {
  return `${command.replace(/^un/, "")} ${host}`;
}

function supersedes(order: StoredOrder, known: StoredOrder | undefined): boolean {
  if (known === undefined || order.serial !== known.serial) return order.serial > (known?.serial ?? -1);
  return order.from === known.from ? order.isDone && !known.isDone : order.from > known.from;
}
