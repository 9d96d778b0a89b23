import type { KeyObject } from "node:crypto";
import { Worker } from "node:worker_threads";
import { AgentError, reasonOf } from "@berth/runtime/agent-error";
import type { LinkPlace, Passage } from "./link-ends.ts";
import type { LinkOrder, LinkReply } from "./link-thread.ts";

/** The thread outlives its last move by this much: a drain has the next one ready. */
const lingerMs = 10_000;

/** `LinkEnds` in a thread that exists while guests move: gigabytes must not stand between a lease and its renewal. */
export class MoveLink {
  readonly #key: KeyObject;
  readonly #open = new Set<string>();
  readonly #waiting = new Map<number, (reply: LinkReply) => void>();
  #thread: Worker | undefined;
  #linger: NodeJS.Timeout | undefined;
  #orders = 0;

  constructor(key: KeyObject) {
    this.#key = key;
  }

  /** @returns the port. To be closed also where it fails. */
  admit(passage: Passage, place: LinkPlace): Promise<number> {
    this.#open.add(passage.id);
    return this.#order({ kind: "admit", passage, place });
  }

  /** To be closed also where it fails. */
  async dial(passage: Passage, place: LinkPlace): Promise<void> {
    this.#open.add(passage.id);
    await this.#order({ kind: "dial", passage, place });
  }

  /** Never rejects. */
  async close(id: string): Promise<void> {
    if (!this.#open.delete(id)) return;
    const closed = this.#order({ kind: "close", id });
    if (this.#open.size === 0) this.#linger = setTimeout(() => this.stop(), lingerMs).unref();
    await closed.catch(() => {});
  }

  /** Cuts every link. */
  stop(failure = "the link was closed"): void {
    void this.#thread?.terminate();
    this.#thread = undefined;
    this.#open.clear();
    for (const [number, tell] of this.#waiting) tell({ number, failure });
  }

  async #order(order: LinkOrder): Promise<number> {
    clearTimeout(this.#linger);
    this.#thread ??= this.#start();
    const number = this.#orders++;
    this.#thread.postMessage({ number, order });
    const { port = 0, failure } = await new Promise<LinkReply>((resolve) => this.#waiting.set(number, resolve));
    this.#waiting.delete(number);
    if (failure !== undefined) throw new AgentError("OPERATION_FAILED", failure);
    return port;
  }

  #start(): Worker {
    // The bundle has the thread's file beside its own, and so have the sources.
    const file = import.meta.url.endsWith(".ts") ? "./link-thread.ts" : "./link-thread.mjs";
    return new Worker(new URL(file, import.meta.url), { workerData: this.#key })
      .on("message", (reply: LinkReply) => this.#waiting.get(reply.number)?.(reply))
      .on("error", (error) => this.stop(reasonOf(error)));
  }
}
