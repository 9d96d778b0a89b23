import type { DomainStep, Step } from "@berth/planner";
import { AgentError } from "@berth/runtime/agent-error";
import type { Connection } from "node-libvirt";
import { connect } from "./connect.ts";
import { DefinitionNormalizer } from "./definition-normalizer.ts";
import { DomainExecutor } from "./domain-executor.ts";
import type { DomainStops } from "./domain-stops.ts";
import { isDaemonError, isLibvirtCode, unreachable } from "./libvirt-failure.ts";
import { isLiveStep, type LiveStep } from "./live-changes.ts";
import { performNetworkStep } from "./network-executor.ts";
import { VolumeExecutor } from "./volume-executor.ts";

export interface Executors {
  readonly connection: Connection;
  readonly domains: DomainExecutor;
  readonly volumes: VolumeExecutor;
  readonly reader: DefinitionNormalizer;
}

/** The read-write connections to one URI. Each is opened on first use, and reopened after it was lost. */
export class LibvirtChanges {
  readonly #uri: string;
  readonly #stops: DomainStops;
  #executors: Promise<Executors> | undefined;
  #liveConnection: Promise<Connection> | undefined;
  readonly #startConnections = new Set<Connection>();
  #isClosed = false;

  constructor(deps: { readonly stops: DomainStops }, init: { readonly uri: string }) {
    this.#stops = deps.stops;
    this.#uri = init.uri;
  }

  /** @throws AgentError HYPERVISOR_UNREACHABLE */
  async open(): Promise<Executors> {
    const opening = this.#executors ?? this.#connect();
    this.#executors = opening;
    try {
      return await opening;
    } catch (error) {
      if (this.#executors === opening) this.#executors = undefined;
      throw error;
    }
  }

  async perform(step: Step, signal?: AbortSignal, mayBegin?: () => void): Promise<void> {
    const { connection, volumes, domains } = await this.open();
    if (isLiveStep(step)) await this.#performLive(step);
    else if ("network" in step) await performNetworkStep(connection, step);
    else if (step.kind === "create-volume" || step.kind === "grow-volume") await volumes.perform(step);
    else if (step.kind === "start-domain" && this.#uri.startsWith("qemu")) await this.#start(step, mayBegin);
    else await domains.perform(step, signal, mayBegin);
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    const executors = await this.#executors?.catch(() => undefined);
    const liveConnection = await this.#liveConnection?.catch(() => undefined);
    await Promise.all([executors?.connection, liveConnection, ...this.#startConnections].map((each) => each?.close()));
  }

  /** libvirtd serves five calls of a connection at a time, so each start has a connection of its own. */
  async #start(step: DomainStep, mayBegin?: () => void): Promise<void> {
    await using connection = await connect(this.#uri).catch((error: unknown) => {
      throw unreachable(this.#uri, error);
    });
    if (this.#isClosed) throw new AgentError("HYPERVISOR_LOST", "the connection to libvirt was closed");
    this.#startConnections.add(connection);
    try {
      await new DomainExecutor({ connection, stops: this.#stops, uri: this.#uri }).perform(step, undefined, mayBegin);
    } finally {
      this.#startConnections.delete(connection);
    }
  }

  /** A hung guest blocks its connection, so live changes use a separate one, which is dropped if a guest hangs. */
  async #performLive(step: LiveStep): Promise<void> {
    const opening = this.#liveConnection ?? connect(this.#uri);
    this.#liveConnection = opening;
    try {
      const connection = await opening;
      await new DomainExecutor({ connection, stops: this.#stops, uri: this.#uri }).perform(step);
    } catch (error) {
      if (isDaemonError(error) || error instanceof AgentError) throw error;
      if (this.#liveConnection === opening) this.#liveConnection = undefined;
      void opening.then((connection) => connection.close()).catch(() => {});
      if (!isLibvirtCode(error, "DEADLINE")) throw error;
      throw new AgentError("OPERATION_FAILED", "the guest's process is not responding", { cause: error });
    }
  }

  async #connect(): Promise<Executors> {
    const connection = await connect(this.#uri).catch((error: unknown) => {
      throw unreachable(this.#uri, error);
    });
    void connection.closed.then(() => {
      this.#executors = undefined;
    });
    return {
      connection,
      domains: new DomainExecutor({ connection, stops: this.#stops, uri: this.#uri }),
      volumes: new VolumeExecutor({ connection }),
      reader: new DefinitionNormalizer({ connection, uri: this.#uri }),
    };
  }
}
