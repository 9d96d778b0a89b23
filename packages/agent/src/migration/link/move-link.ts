import type { KeyObject } from "node:crypto";
import { Worker } from "node:worker_threads";
import { AgentError, reasonOf } from "@berth/runtime/agent-error";
import type { LinkAddress, Tunnel } from "./link-ends.ts";
import type { LinkCommand, LinkReply } from "./link-thread.ts";

/** How long the thread stays alive after its last migration, so that the next migration of a drain can reuse it. */
const lingerMs = 10_000;

/** Runs `LinkEnds` in a worker thread while guests migrate, so that relaying gigabytes cannot delay lease renewal. */
export class MoveLink {
  readonly #key: KeyObject;
  readonly #open = new Set<string>();
  readonly #waiting = new Map<number, (reply: LinkReply) => void>();
  #thread: Worker | undefined;
  #linger: NodeJS.Timeout | undefined;
  #nextNumber = 0;

  constructor(key: KeyObject) {
    this.#key = key;
  }

  /** Call `close` afterwards, even on failure. @returns the listening port */
  admit(tunnel: Tunnel, address: LinkAddress): Promise<number> {
    this.#open.add(tunnel.id);
    return this.#send({ kind: "admit", passage: tunnel, place: address });
  }

  /** Call `close` afterwards, even on failure. */
  async dial(tunnel: Tunnel, address: LinkAddress): Promise<void> {
    this.#open.add(tunnel.id);
    await this.#send({ kind: "dial", passage: tunnel, place: address });
  }

  /** Never rejects. */
  async close(id: string): Promise<void> {
    if (!this.#open.delete(id)) return;
    const closed = this.#send({ kind: "close", id });
    if (this.#open.size === 0) this.#linger = setTimeout(() => this.stop(), lingerMs).unref();
    await closed.catch(() => {});
  }

  stop(failure = "the link was closed"): void {
    void this.#thread?.terminate();
    this.#thread = undefined;
    this.#open.clear();
    for (const [number, settle] of this.#waiting) settle({ number, failure });
  }

  async #send(command: LinkCommand): Promise<number> {
    clearTimeout(this.#linger);
    this.#thread ??= this.#start();
    const number = this.#nextNumber++;
    this.#thread.postMessage({ number, command });
    const { port = 0, failure } = await new Promise<LinkReply>((resolve) => this.#waiting.set(number, resolve));
    this.#waiting.delete(number);
    if (failure !== undefined) throw new AgentError("OPERATION_FAILED", failure);
    return port;
  }

  #start(): Worker {
    // The thread's file is next to this one, both in the bundle and in the source tree.
    const file = import.meta.url.endsWith(".ts") ? "./link-thread.ts" : "./link-thread.mjs";
    return new Worker(new URL(file, import.meta.url), { workerData: this.#key })
      .on("message", (reply: LinkReply) => this.#waiting.get(reply.number)?.(reply))
      .on("error", (error) => this.stop(reasonOf(error)));
  }
}
