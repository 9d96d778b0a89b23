import { EventEmitter } from "node:events";
import { MessageChannel, receiveMessageOnPort, Worker } from "node:worker_threads";
import type { ExtenderCommand, ExtenderReport } from "@berth/claims";
import type { ChannelIdentity } from "@berth/p2p/lease-channel/lease-channel";
import { applyWorkerLimits } from "@berth/runtime/process/memory-saver";
import type { ChannelEvent, ChannelSettings, ThreadData } from "./thread-messages.ts";

interface LeaseWorkerEvents {
  report: [];
  extended: [];
  channel: [ChannelEvent];
  /** The thread has ended. Ordinary renewals continue. */
  failed: [unknown];
}

export class LeaseWorker extends EventEmitter<LeaseWorkerEvents> {
  /** Resolves once the thread has loaded its code, or has ended. */
  readonly started: Promise<unknown>;
  readonly #worker: Worker;
  readonly #port;
  #reports: ExtenderReport[] = [];

  constructor(identity: ChannelIdentity, runDir: string, endsStuckAgent = false) {
    super();
    const { port1, port2: port } = new MessageChannel();
    const workerData: ThreadData = { identity, runDir, endsStuckAgent, port };
    const file = import.meta.url.endsWith(".ts") ? "./lease-thread.ts" : "./lease-thread.mjs";
    this.#port = port1;
    applyWorkerLimits();
    this.#worker = new Worker(new URL(file, import.meta.url), {
      name: "lease",
      workerData,
      transferList: [port],
      resourceLimits: { maxYoungGenerationSizeMb: 1 },
    });
    this.started = new Promise((resolve) => this.#worker.once("message", resolve).once("exit", resolve));
    this.#worker.on("message", (event: ChannelEvent) => this.emit("channel", event));
    this.#worker.on("error", (error) => this.emit("failed", error));
    port1.on("message", (report: ExtenderReport) => {
      this.#reports.push(report);
      this.emit("report");
    });
    this.#worker.unref();
    port1.unref();
  }

  send(command: ExtenderCommand): void {
    this.#port.postMessage(command);
  }

  takeReports(): readonly ExtenderReport[] {
    const reports = this.#reports;
    this.#reports = [];
    for (let next = receiveMessageOnPort(this.#port); next; next = receiveMessageOnPort(this.#port))
      reports.push(next.message);
    if (reports.some(({ kind }) => kind === "own")) this.emit("extended");
    return reports;
  }

  configure(settings: ChannelSettings): void {
    this.#worker.postMessage(settings);
  }

  /** Must finish before the store is closed: the next agent's quarantine covers only grants made before it started. */
  async stop(): Promise<void> {
    await this.#worker.terminate();
    this.#port.close();
  }
}
