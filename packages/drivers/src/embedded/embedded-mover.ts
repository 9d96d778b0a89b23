/** Embedded guests have no memory or disks, so one byte per KiB is sent over the real link, at a realistic pace. */
import { hash } from "node:crypto";
import { once } from "node:events";
import { connect, createServer, type Server } from "node:net";
import { join } from "node:path";
import { pipeline } from "node:stream/promises";
import { setTimeout as delay } from "node:timers/promises";
import { AgentError } from "@berth/runtime/agent-error";
import type { Hypervisor } from "../hypervisor.ts";
import type {
  IncomingMigration,
  MigrationDriver,
  MigrationOffer,
  MigrationOptions,
  MigrationProgress,
  MigrationSockets,
  Obstacle,
  OutgoingMigration,
  RunningGuest,
} from "../migration-driver.ts";
import { readDomainDefinition } from "./domain-definition.ts";

/** Transfer rate in MiB/s without a bandwidth limit, equivalent to a 10 Gbit/s link. */
const linkSpeed = 1_100;
const stepMs = 50;

export class EmbeddedMover implements MigrationDriver {
  readonly #hypervisor: Hypervisor;
  readonly #runDir: string;
  readonly #step: { readonly domain: string; readonly reason: string; readonly tag: "live" };
  readonly #aborted = new AbortController();
  #memory: MigrationProgress["memory"] | undefined;
  /** Listens while an incoming copy is incomplete. */
  #server: Server | undefined;
  #isPostCopy = false;

  constructor(hypervisor: Hypervisor, guest: string, runDir: string) {
    this.#hypervisor = hypervisor;
    this.#runDir = runDir;
    this.#step = { domain: guest, reason: "it moves", tag: "live" };
  }

  async describe(): Promise<RunningGuest> {
    const { domain } = this.#step;
    const xml = (await this.#hypervisor.domainXml([domain], "active")).texts.get(domain) ?? "";
    const definition = (await this.#hypervisor.domainXml([domain], "inactive")).texts.get(domain);
    return { xml, definition, memoryBytes: 1024 * this.#read(xml).memoryKib.maximum, disks: [] };
  }

  async sourceObstacle(): Promise<Obstacle | undefined> {
    if (!(await this.describe()).xml.includes("<hostdev")) return undefined;
    return { why: "it uses a host device", remedy: "detach it from the guest first" };
  }

  async destinationObstacle(xml: string): Promise<Obstacle | undefined> {
    const active = (await this.#hypervisor.observe()).networks.filter(({ active }) => active).map(({ name }) => name);
    const missing = this.#read(xml).networks.find((name) => !active.includes(name));
    if (missing === undefined) return undefined;
    return { why: `network ${missing} is not active`, remedy: "promise the network on both hosts" };
  }

  async sockets(): Promise<MigrationSockets> {
    const path = join(this.#runDir, hash("sha1", this.#step.domain).slice(0, 8));
    return { memory: `${path}.m`, disks: `${path}.d` };
  }

  async createDisk(): Promise<void> {
    throw new AgentError("OPERATION_INVALID", "the embedded hypervisor does not support real disks");
  }

  async begin({ bandwidth }: MigrationOptions): Promise<OutgoingMigration> {
    const { xml, memoryBytes } = await this.describe();
    const send = async () => {
      const socket = connect((await this.sockets()).memory);
      await pipeline(this.#pages(memoryBytes, bandwidth || linkSpeed), socket, { signal: this.#aborted.signal });
      socket.resume();
      await this.#hypervisor.perform({ kind: "suspend-domain", ...this.#step });
      return { cookie: "", postCopy: this.#isPostCopy };
    };
    return {
      xml,
      cookie: "",
      send,
      startPostCopy: async () => {
        this.#isPostCopy = true;
      },
      // All data is sent before the guest is paused, so post-copy cannot break.
      isPostCopyBroken: async () => false,
      confirm: () => this.destroy(),
      cancel: () => this.#hypervisor.perform({ kind: "resume-domain", ...this.#step }),
    };
  }

  async *#pages(total: number, mibPerSecond: number): AsyncGenerator<Buffer> {
    for (let left = total; left > 0; ) {
      this.#memory = { total, left, sent: total - left };
      const kib = Math.min(left / 1024, Math.ceil((this.#isPostCopy ? linkSpeed : mibPerSecond) * 1.024 * stepMs));
      await delay(stepMs);
      yield Buffer.alloc(kib);
      left -= 1024 * kib;
    }
  }

  async prepare(_options: MigrationOptions, { xml, definition }: MigrationOffer): Promise<IncomingMigration> {
    const received = Promise.withResolvers<number>();
    this.#server = createServer((socket) => {
      socket
        .on("error", () => {})
        .on("close", () => received.resolve(socket.bytesRead))
        .resume();
    });
    await once(this.#server.listen((await this.sockets()).memory), "listening");
    await this.#hypervisor.perform({ kind: "define-domain", xml, ...this.#step });
    await this.#hypervisor.perform({ kind: "start-domain", paused: true, discardSave: true, ...this.#step });
    if (definition !== undefined)
      await this.#hypervisor.perform({ kind: "define-domain", xml: definition, ...this.#step });
    const finish = async (_cookie: string, run: boolean) => {
      if (run) await this.#hypervisor.perform({ kind: "resume-domain", ...this.#step });
      const isComplete = (await received.promise) === this.#read(xml).memoryKib.maximum;
      if (!isComplete) throw new AgentError("OPERATION_FAILED", "part of the guest's memory did not arrive");
      this.#server?.close();
      return "";
    };
    return { cookie: "", finish };
  }

  async progress(): Promise<MigrationProgress | undefined> {
    return this.#memory && { memory: this.#memory, disks: { total: 0, left: 0, sent: 0 }, throttlePercent: 0 };
  }

  async hasLeft(): Promise<boolean> {
    const { domains } = await this.#hypervisor.observe();
    return domains.every(({ name, state }) => name !== this.#step.domain || state === "shutoff");
  }

  async abort(): Promise<void> {
    this.#aborted.abort();
  }

  destroy(): Promise<void> {
    return this.#hypervisor.perform({ kind: "destroy-domain", ...this.#step });
  }

  async close(): Promise<void> {
    if (this.#server?.listening !== true) return;
    this.#server.close();
    await this.destroy();
  }

  #read(xml: string) {
    return readDomainDefinition(xml, this.#step.domain).definition;
  }
}
