/**
 * The connections that carry notices. Unlike the protocol, which tolerates any network, the code that exchanges records
 * and readiness relies on what TCP provides: notices arrive in order, and are lost only with their connection, after
 * which both agents learn of the next one.
 */
import type { AgentProcess } from "../host/agent-process.ts";
import type { Machine } from "../host/machine.ts";
import type { EventQueue } from "../time/event-queue.ts";
import type { Network } from "./network.ts";

interface End<Notice> {
  readonly machine: Machine;
  readonly agent: AgentProcess;
  /** What this end has sent and the other has not received. */
  readonly unsent: Notice[];
}

interface Connection<Notice> {
  readonly ends: readonly [End<Notice>, End<Notice>];
  heardMs: number;
  isOpen: boolean;
}

interface Dependencies<Notice> {
  readonly queue: EventQueue;
  readonly network: Pick<Network<unknown>, "reaches" | "transitMs">;
  readonly machines: readonly Machine[];
  deliver(from: Machine, to: Machine, notice: Notice): void;
}

const heartbeatMs = 1_000;
/** A connection is closed after this long without a heartbeat. */
const silenceMs = 3_000;
const retransmitMs = 200;

export class PeerLinks<Notice> {
  readonly #deps: Dependencies<Notice>;
  readonly #connections = new Map<number, Connection<Notice>>();

  constructor(dependencies: Dependencies<Notice>) {
    this.#deps = dependencies;
    this.#beat();
  }

  /** The peers to which this machine's agent has a connection. It may not have noticed yet that one has failed. */
  peersOf(machine: Machine): Machine[] {
    return this.#deps.machines.filter((peer) => this.#between(machine, peer) !== undefined);
  }

  /** Opens, keeps or closes the connection between two machines, according to their state. */
  check(a: Machine, b: Machine): void {
    const { queue, network } = this.#deps;
    const isHeard =
      a.isResponsive && b.isResponsive && network.reaches(a.node, b.node) && network.reaches(b.node, a.node);
    const connection = this.#connections.get(this.#keyOf(a, b));
    if (connection !== undefined) {
      const isSame = connection.ends.every(({ machine, agent }) => machine.agent === agent);
      if (isHeard && isSame) connection.heardMs = queue.nowMs;
      // The kernel closes the sockets of an agent that has exited.
      const hasExited = connection.ends.some(({ machine, agent }) => machine.powered && !agent.alive);
      if (!hasExited && queue.nowMs - connection.heardMs < silenceMs) return;
      this.#close(connection);
    }
    if (isHeard && a.agent !== undefined && b.agent !== undefined)
      this.#open({ machine: a, agent: a.agent, unsent: [] }, { machine: b, agent: b.agent, unsent: [] });
  }

  /** @returns whether there is a connection */
  send(from: Machine, to: Machine, notice: Notice): boolean {
    const connection = this.#between(from, to);
    if (connection === undefined) return false;
    const [a, b] = connection.ends;
    const [sender, receiver] = a.machine === from ? [a, b] : [b, a];
    if (sender.unsent.push(notice) === 1) this.#transmit(connection, sender, receiver);
    return true;
  }

  #transmit(connection: Connection<Notice>, sender: End<Notice>, receiver: End<Notice>): void {
    const { queue, network, deliver } = this.#deps;
    const transitMs = network.transitMs(sender.machine.node, receiver.machine.node);
    const count = transitMs === undefined ? 0 : sender.unsent.length;
    const arrive = (): void => {
      if (!connection.isOpen || !receiver.agent.alive) return;
      const arrived = network.reaches(sender.machine.node, receiver.machine.node) ? sender.unsent.splice(0, count) : [];
      if (sender.unsent.length > 0 && sender.machine.powered) this.#transmit(connection, sender, receiver);
      for (const notice of arrived) deliver(sender.machine, receiver.machine, notice);
    };
    queue.after(transitMs ?? retransmitMs, arrive, undefined);
  }

  #open(a: End<Notice>, b: End<Notice>): void {
    const connection: Connection<Notice> = { ends: [a, b], heardMs: this.#deps.queue.nowMs, isOpen: true };
    this.#connections.set(this.#keyOf(a.machine, b.machine), connection);
    a.agent.onPeerUp(b.machine.identity);
    b.agent.onPeerUp(a.machine.identity);
  }

  #close(connection: Connection<Notice>): void {
    const [a, b] = connection.ends;
    connection.isOpen = false;
    this.#connections.delete(this.#keyOf(a.machine, b.machine));
    a.agent.onPeerDown(b.machine.identity);
    b.agent.onPeerDown(a.machine.identity);
  }

  #between(own: Machine, peer: Machine): Connection<Notice> | undefined {
    const connection = this.#connections.get(this.#keyOf(own, peer));
    return connection?.ends.some(({ agent }) => agent === own.agent) === true ? connection : undefined;
  }

  #keyOf(a: Machine, b: Machine): number {
    return Math.min(a.node, b.node) * this.#deps.machines.length + Math.max(a.node, b.node);
  }

  #beat(): void {
    const { machines, queue } = this.#deps;
    for (const a of machines) for (const b of machines) if (a.node < b.node) this.check(a, b);
    queue.after(heartbeatMs, () => this.#beat(), undefined);
  }
}
