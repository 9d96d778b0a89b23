import { hash, randomUUID } from "node:crypto";
import { existsSync } from "node:fs";
import { rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { newDriver, newElement } from "@berth/domain-xml";
import { AgentError } from "@berth/runtime/agent-error";
import type { PoolOf } from "@berth/runtime/config/pool";
import type { StorageHost } from "../backend.ts";
import { runCephTool } from "../ceph/ceph-tool.ts";
import { ToolError } from "../run-tool.ts";
import { endToolsOn } from "../tool-processes.ts";
import { marksIn, markText, type VolumeMark } from "./owner-mark.ts";
import { bytesPerSecondOf, type OpenVolume } from "./transfer.ts";
import type { Capabilities, Space, VolumeSnapshots, Volumes } from "./volumes.ts";

/** A removal or rollback takes as long as the image is large. */
const slowMs = 86_400_000;
const markKey = "berth.owner";

export class CephVolumes implements Volumes {
  readonly capabilities: Capabilities;
  readonly snapshots: VolumeSnapshots = {
    list: async (volume) => JSON.parse(await this.#run(["rbd", "snap", "ls", "--format=json", this.#image(volume)])),
    change: async (verb, volume, ...snapshots) => {
      const specs = snapshots.map((snapshot) => `${this.#image(volume)}@${snapshot}`);
      await this.#run(["rbd", "snap", verb, ...specs], verb === "rollback" ? slowMs : undefined);
    },
    renameVolume: async (volume, to) => {
      await this.#run(["rbd", "rename", this.#image(volume), this.#image(to)]);
    },
  };
  readonly #pool: PoolOf<"rbd">;
  readonly #host: StorageHost;
  readonly #runDir: string;

  /** @param runDir where qemu-img finds the key, which must not be among its arguments */
  constructor(pool: PoolOf<"rbd">, host: StorageHost, runDir: string) {
    this.#pool = pool;
    this.#host = host;
    this.#runDir = runDir;
    this.capabilities = { isGrownByQemu: true, isListedEverywhere: true, bytesPerSecond: bytesPerSecondOf(pool) };
  }

  takenBytes({ usedBytes }: { readonly usedBytes: number }): number {
    return usedBytes;
  }

  async space(): Promise<Space | undefined> {
    const report: { pools: { name: string; stats: Record<string, number> }[] } = JSON.parse(
      await this.#run(["ceph", ...this.#emptyConf(), "df", "--format=json"]),
    );
    const { stored = 0, max_avail: freeBytes = 0 } =
      report.pools.find(({ name }) => name === this.#pool.pool.split("/")[0])?.stats ?? {};
    // A cluster without a manager has no statistics.
    return stored + freeBytes === 0 ? undefined : { totalBytes: stored + freeBytes, freeBytes };
  }

  async list(): Promise<readonly string[]> {
    return JSON.parse(await this.#run(["rbd", "ls", "--format=json", this.#pool.pool]));
  }

  /** Ceph checks the right to write before it looks for an object, so removing one that does not exist tests it. */
  async requireWritable(): Promise<void> {
    await this.list();
    const [pool = "", namespace] = this.#pool.pool.split("/");
    const place = [`--pool=${pool}`, ...(namespace === undefined ? [] : [`--namespace=${namespace}`])];
    await this.#run(["rados", ...this.#emptyConf(), ...place, "rm", `berth-probe-${randomUUID()}`]).catch(
      (error: unknown) => {
        if (!(error instanceof ToolError)) throw error;
        if (/\(2\) No such file/.test(error.output) && error.output.includes("error removing")) return;
        if (!/\((?:1|13)\) /.test(error.output)) throw error;
        const client = `client.${this.#pool.auth?.user ?? "admin"}`;
        const scope = `pool=${pool}${namespace === undefined ? "" : ` namespace=${namespace}`}`;
        throw new AgentError(
          "REFUSED",
          `${client} may not write to ${this.#pool.pool}; allow it, as in \`ceph auth caps ${client} mon 'profile rbd' osd 'profile rbd ${scope}'\``,
        );
      },
    );
  }

  disk(name: string) {
    const { auth, configFile } = this.#pool;
    return newElement("disk", { type: "network", device: "disk" }, [
      newDriver("raw", { cache: "none" }),
      newElement("source", { protocol: "rbd", name: this.#image(name) }, [
        ...this.#servers().map(({ host, port }) => newElement("host", { name: host, port })),
        configFile === undefined ? undefined : newElement("config", { file: configFile }),
        auth &&
          newElement("auth", { username: auth.user }, [
            newElement("secret", { type: "ceph", uuid: auth.uuid, usage: auth.usage }),
          ]),
      ]),
    ]);
  }

  async create(name: string, bytes: number, mark: VolumeMark): Promise<void> {
    await this.#run(["rbd", "create", `--size=${bytes}B`, this.#image(name)]);
    await this.#writeMark(name, mark);
  }

  async marks(name: string): Promise<readonly VolumeMark[]> {
    return marksIn((await this.#readMark(name)) ?? "");
  }

  async adopt(name: string, mark: VolumeMark): Promise<void> {
    if ((await this.#readMark(name)) === undefined) await this.#writeMark(name, mark);
  }

  async isIntact(name: string): Promise<boolean> {
    return (await this.size(name).catch(ifMissing)) !== undefined;
  }

  /** Ceph has made each flushed write durable already. */
  async seal(): Promise<void> {}

  async open(name: string): Promise<OpenVolume> {
    const key = this.#pool.auth && (await this.#host.secret(this.#pool.auth).catch(() => undefined));
    const keyFile = join(this.#runDir, `ceph-${randomUUID()}.key`);
    if (key !== undefined) await writeFile(keyFile, key, { mode: 0o600 });
    return {
      path: this.#qemuName(name, key !== undefined),
      format: "raw",
      options: key === undefined ? [] : ["--object", `secret,id=${this.#keyId(name)},file=${keyFile}`],
      [Symbol.asyncDispose]: () => rm(keyFile, { force: true }),
    };
  }

  async size(name: string): Promise<number> {
    return JSON.parse(await this.#run(["rbd", "info", "--format=json", this.#image(name)])).size;
  }

  async grow(name: string, bytes: number): Promise<void> {
    if ((await this.size(name)) < bytes)
      await this.#run(["rbd", "resize", "--no-progress", `--size=${bytes}B`, this.#image(name)]);
  }

  async remove(name: string): Promise<void> {
    for (const hasKey of [true, false]) await endToolsOn(this.#qemuName(name, hasKey));
    if (!(await this.list()).includes(name)) return;
    // An interrupted removal leaves an image that cannot be opened. `rbd rm` reports any snapshot that has stayed.
    // It also refuses an image that a client has open, which must then keep its snapshots.
    const status = await this.#run(["rbd", "status", "--format=json", this.#image(name)]).catch(() => "{}");
    if (JSON.parse(status).watchers?.length === 0)
      await this.#run(["rbd", "snap", "purge", "--no-progress", this.#image(name)], slowMs).catch(() => {});
    await this.#run(["rbd", "rm", "--no-progress", this.#image(name)], slowMs);
  }

  #readMark(name: string): Promise<string | undefined> {
    return this.#run(["rbd", "image-meta", "get", this.#image(name), markKey]).catch(ifMissing);
  }

  async #writeMark(name: string, mark: VolumeMark): Promise<void> {
    await this.#run(["rbd", "image-meta", "set", this.#image(name), markKey, markText(mark)]);
  }

  /** Unlike rbd, Ceph's other programs insist on a configuration file. */
  #emptyConf(): readonly string[] {
    return this.#pool.configFile !== undefined || existsSync("/etc/ceph/ceph.conf") ? [] : ["--conf=/dev/null"];
  }

  #image(name: string): string {
    return `${this.#pool.pool}/${name}`;
  }

  #keyId(name: string): string {
    return `key${hash("sha256", this.#image(name)).slice(0, 8)}`;
  }

  /** With port 0, Ceph tries its standard ports. */
  #qemuName(image: string, hasKey: boolean): string {
    const { auth, configFile: conf } = this.#pool;
    const [pool, namespace] = this.#pool.pool.split("/");
    const server = this.#servers().map(({ host, port = "0" }) => ({ host, port }));
    const file = {
      driver: "rbd",
      pool,
      namespace,
      image,
      conf,
      user: auth?.user,
      ...(server.length > 0 && { server }),
    };
    return `json:${JSON.stringify({ file: { ...file, ...(hasKey && { "key-secret": this.#keyId(image) }) } })}`;
  }

  #servers() {
    return this.#pool.servers.map((server) => {
      const [, bracketed, plain, port] = /^(?:\[(.*)]|([^:]*))(?::(\d+))?$/.exec(server) ?? [];
      return { host: bracketed ?? plain, port };
    });
  }

  #run(command: readonly [string, ...string[]], timeoutMs = 30_000): Promise<string> {
    return runCephTool(
      { ...this.#pool, type: "network", protocol: "rbd", place: this.#pool.pool },
      this.#host,
      command,
      { timeoutMs },
    );
  }
}

/** `rbd` exits with the number of its error, which is ENOENT for a missing image or key. */
function ifMissing(error: unknown): undefined {
  if (!(error instanceof ToolError && error.exit === 2)) throw error;
}
