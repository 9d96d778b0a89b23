/**
 * The network between simulated hosts. Each host has its own loopback address, and two links to every other host: one
 * for the peer port and one for the migration port. A host dials only its own address, where its links listen.
 */
import { randomInt } from "node:crypto";
import { once } from "node:events";
import { createServer } from "node:net";
import { SandboxError } from "./sandbox-error.ts";
import { SimulatedLink } from "./simulated-link.ts";

export interface Route {
  readonly from: string;
  readonly to: string;
}

/** Peer port of every host; only the addresses differ. */
const peerPort = 7946;
const pagePort = 7948;
/** The link to host n listens on this port plus n (below the ephemeral range), on the dialing host's address. */
const linkPort = 8000;
/** Host n receives migrations on this port plus n. The links to it use the same port, because a sender is told it. */
const migrationPort = 7960;
/** Number of random subnets to try, because another simulation may be using one. */
const attempts = 20;

interface Link extends Route {
  readonly link: SimulatedLink;
}

export class SimulatedNetwork {
  readonly #hosts: readonly string[];
  readonly #subnet: string;
  readonly #links: readonly Link[];
  readonly #cut = new Map<string, Route>();
  readonly #poweredOff = new Set<string>();

  private constructor(init: { hosts: readonly string[]; subnet: string; links: readonly Link[] }) {
    this.#hosts = init.hosts;
    this.#subnet = init.subnet;
    this.#links = init.links;
  }

  static async open(hosts: readonly string[]): Promise<SimulatedNetwork> {
    for (let attempt = 1; ; attempt += 1) {
      // On Linux, any address in 127.0.0.0/8 can be bound without configuration.
      const subnet = `127.${randomInt(16, 250)}.${randomInt(0, 256)}`;
      const links = planLinks(hosts, subnet);
      try {
        await Promise.all(links.map(({ link }) => link.open()));
        for (const index of hosts.keys()) await probe(addressOf(subnet, index));
        return new SimulatedNetwork({ hosts, subnet, links });
      } catch (cause) {
        await Promise.all(links.map(({ link }) => link.close()));
        if (attempt < attempts && (cause as NodeJS.ErrnoException).code === "EADDRINUSE") continue;
        throw new SandboxError("SIMULATION_FAILED", `no addresses on loopback: ${(cause as Error).message}`, { cause });
      }
    }
  }

  listenAddress(host: string): string {
    return `/ip4/${addressOf(this.#subnet, this.#index(host))}/tcp/${peerPort}`;
  }

  pageAddress(host: string): string {
    return `${addressOf(this.#subnet, this.#index(host))}:${pagePort}`;
  }

  dialAddress({ from, to }: Route): string {
    return `/ip4/${addressOf(this.#subnet, this.#index(from))}/tcp/${linkPort + this.#index(to)}`;
  }

  migrationPort(host: string): number {
    return migrationPort + this.#index(host);
  }

  get cuts(): readonly Route[] {
    return [...this.#cut.values()].toSorted((left, right) => nameOf(left).localeCompare(nameOf(right)));
  }

  cut(...routes: readonly Route[]): void {
    for (const route of routes) this.#cut.set(nameOf(route), route);
    this.#apply();
  }

  /** Replaces all cuts, so that hosts reach only their own group. A host that is in no group is isolated. */
  partition(groups: readonly (readonly string[])[]): void {
    const groupOf = new Map(groups.flatMap((group, index) => group.map((host) => [host, index] as const)));
    this.#cut.clear();
    for (const { from, to } of this.#links) {
      const [left, right] = [groupOf.get(from), groupOf.get(to)];
      if (left === undefined || left !== right) this.#cut.set(nameOf({ from, to }), { from, to });
    }
    this.#apply();
  }

  heal(): void {
    this.#cut.clear();
    this.#apply();
  }

  /** Blocks all traffic of a host while it is powered off, and resets its connections when it is powered on. */
  power(host: string, on: boolean): void {
    if (on) {
      for (const { from, to, link } of this.#links) if (from === host || to === host) link.reset();
      this.#poweredOff.delete(host);
    } else {
      this.#poweredOff.add(host);
    }
    this.#apply();
  }

  async close(): Promise<void> {
    await Promise.all(this.#links.map(({ link }) => link.close()));
  }

  #apply(): void {
    for (const { from, to, link } of this.#links) {
      link.pass({ out: this.#passes({ from, to }), back: this.#passes({ from: to, to: from }) });
    }
  }

  #passes(route: Route): boolean {
    return !this.#cut.has(nameOf(route)) && !this.#poweredOff.has(route.from) && !this.#poweredOff.has(route.to);
  }

  #index(host: string): number {
    return this.#hosts.indexOf(host);
  }
}

function nameOf({ from, to }: Route): string {
  return `${from}>${to}`;
}

function addressOf(subnet: string, index: number): string {
  return `${subnet}.${index + 1}`;
}

function planLinks(hosts: readonly string[], subnet: string): Link[] {
  return [...hosts.entries()].flatMap(([fromIndex, from]) =>
    [...hosts.entries()].flatMap(([toIndex, to]) => {
      if (from === to) return [];
      const sourceAddress = addressOf(subnet, fromIndex);
      const link = (nearPort: number, farPort: number): Link => {
        const near = { address: sourceAddress, port: nearPort };
        const far = { address: addressOf(subnet, toIndex), port: farPort };
        return { from, to, link: new SimulatedLink({ near, far, sourceAddress }) };
      };
      return [link(linkPort + toIndex, peerPort), link(migrationPort + toIndex, migrationPort + toIndex)];
    }),
  );
}

async function probe(address: string): Promise<void> {
  const server = createServer();
  server.listen(peerPort, address);
  await once(server, "listening");
  server.close();
  await once(server, "close");
}
