/** Hypervisors stream memory directly over plain TCP. No agent is in the path, so the kernel must cut a hung stream. */
import { once } from "node:events";
import { mkdirSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { connect, createServer, isIPv6, type Server } from "node:net";
import { join } from "node:path";
import { AgentError, reasonOf } from "@berth/runtime/agent-error";
import { directPorts, type MoveSettings } from "@berth/runtime/config/move-settings";
import { destroyConnectionsAt, probeConnectionDestroy } from "@berth/storage";
import type { MigrationEndpoint } from "../calls.ts";

const connectMs = 4_000;

export class DirectStreams {
  readonly #settings: MoveSettings;
  /** Holds a file per outgoing stream, so that the next agent can end the streams of a killed one. */
  readonly #directory: string;
  readonly #incoming = new Map<string, MigrationEndpoint>();
  readonly #outgoing = new Map<string, string>();
  readonly #trials = new Map<string, Server>();
  #nextPort = 0;
  #canCut = false;

  constructor(settings: MoveSettings, runDir: string) {
    this.#settings = settings;
    this.#directory = join(runDir, "direct-streams");
  }

  /** Returns the reason, if any, why this host could not end a hung stream. */
  async obstacle(): Promise<string | undefined> {
    const why = this.#canCut ? undefined : await probeConnectionDestroy();
    this.#canCut = why === undefined;
    return why && `cannot end TCP connections (${why})`;
  }

  /** At the destination: reserves a port for the hypervisor until `close`. @throws AgentError */
  async reserve(id: string): Promise<MigrationEndpoint> {
    const target = await this.admitTrial(id);
    await this.#endTrial(id);
    return target;
  }

  /** Like `reserve`, but keeps a test listener on the port, which accepts connections and reads nothing. */
  async admitTrial(id: string): Promise<MigrationEndpoint> {
    const { direct, address } = this.#settings;
    if (!direct || address === "") throw new AgentError("OPERATION_INVALID", "it does not accept direct migrations");
    const ports = directPorts(this.#settings);
    let failure = "all are in use";
    for (const _attempt of ports) {
      // Ports are used in rotation, so that a late connection of a canceled migration does not reach the next guest.
      const target = { address, port: ports[this.#nextPort++ % ports.length] ?? 0 };
      if ([...this.#incoming.values()].some(({ port }) => port === target.port)) continue;
      const server = createServer((socket) => socket.on("error", () => {}).destroy());
      this.#incoming.set(id, target);
      try {
        await once(server.listen({ host: address, port: target.port }), "listening");
        this.#trials.set(id, server);
        return target;
      } catch (error) {
        this.#incoming.delete(id);
        failure = reasonOf(error);
      }
    }
    throw new AgentError("OPERATION_FAILED", `no port from ${ports[0]} to ${ports.at(-1)} is available: ${failure}`);
  }

  /** At the source: connects to the destination's test listener. @throws Error if the port is unreachable */
  async probe({ address, port }: MigrationEndpoint): Promise<void> {
    const socket = connect({ host: address, port, timeout: connectMs });
    socket.on("error", () => {}).on("timeout", () => socket.destroy(new AgentError("OPERATION_FAILED", "no response")));
    await once(socket, "connect").finally(() => socket.destroy());
  }

  track(id: string, target: MigrationEndpoint): void {
    const endpoint = endpointOf(target);
    // The destination has reused the port, so closing the earlier migration must not cut this one.
    for (const [earlier, its] of this.#outgoing) if (its === endpoint) this.#outgoing.delete(earlier);
    mkdirSync(this.#directory, { recursive: true });
    writeFileSync(join(this.#directory, endpoint), "");
    this.#outgoing.set(id, endpoint);
  }

  /** Destroys the migration's current connections. Never rejects. */
  async cut(id: string): Promise<void> {
    const [here, there] = [this.#incoming.get(id), this.#outgoing.get(id)];
    if (here !== undefined) await destroyConnectionsAt("local", endpointOf(here));
    if (there !== undefined) await destroyConnectionsAt("remote", there);
  }

  /** Ends the migration's connections and releases its port. Never rejects. */
  async close(id: string): Promise<void> {
    await (this.#trials.has(id) ? this.#endTrial(id) : this.cut(id));
    const endpoint = this.#outgoing.get(id);
    this.#incoming.delete(id);
    this.#outgoing.delete(id);
    if (endpoint !== undefined) this.#forget(endpoint);
  }

  async closeAll(): Promise<void> {
    await Promise.all([...this.#incoming.keys(), ...this.#outgoing.keys()].map((id) => this.close(id)));
  }

  /** Ends the streams left by an earlier agent run. Never rejects. */
  async cutLeftovers(): Promise<void> {
    for (const endpoint of this.#recorded()) {
      if ([...this.#outgoing.values()].includes(endpoint)) continue;
      this.#forget(endpoint);
      await destroyConnectionsAt("remote", endpoint);
    }
  }

  #recorded(): string[] {
    try {
      return readdirSync(this.#directory);
    } catch {
      return [];
    }
  }

  #forget(endpoint: string): void {
    try {
      rmSync(join(this.#directory, endpoint));
    } catch {
      // A leftover file is harmless: the next agent finds no matching connections.
    }
  }

  async #endTrial(id: string): Promise<void> {
    const server = this.#trials.get(id);
    this.#trials.delete(id);
    if (server !== undefined) await once(server.close(), "close");
  }
}

function endpointOf({ address, port }: MigrationEndpoint): string {
  return `${isIPv6(address) ? `[${address}]` : address}:${port}`;
}
