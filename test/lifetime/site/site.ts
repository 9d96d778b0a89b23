/** The fleet of one sequence, as its operator reaches it. */
import { readFileSync } from "node:fs";
import { type IncomingMessage, request } from "node:http";
import { text } from "node:stream/consumers";
import type { StatusItem } from "@berth/agent/status/items/status-items";
import type { Exit } from "../../support/fleet/client.ts";
import { agentOf } from "../../support/fleet/moving-fleet.ts";
import { until } from "../../support/until.ts";
import { hostNames, type Model, poolNames } from "../oracle/model.ts";
import { type Process, processesOn } from "../oracle/processes.ts";
import { BackupStorage } from "./backup-storage.ts";
import { DrbdEquipment } from "./drbd-equipment.ts";
import { type Equipment, editorName, type Host } from "./equipment.ts";
import { PrivateEquipment } from "./private-equipment.ts";
import type { Question } from "./question.ts";

export class Site {
  readonly equipment: Equipment;
  readonly backups: BackupStorage;
  readonly #model: Model;
  #files = 0;
  /** The newest copy of the fleet key. */
  keyFile = "";
  /** Receives each command and its output. */
  log: (text: string) => void = () => {};

  private constructor(equipment: Equipment, model: Model) {
    this.equipment = equipment;
    this.backups = new BackupStorage(equipment.folder);
    this.#model = model;
    model.recoveryKeyFile = this.backups.keyFile;
  }

  /** Starts the machines. {@link setUp} then starts Berth. */
  static async start(model: Model, checkout: string | undefined): Promise<Site> {
    const kind = model.layout.storage === "drbd" ? DrbdEquipment : PrivateEquipment;
    if (checkout !== undefined)
      model.isPreviousRelease = JSON.parse(readFileSync(`${checkout}/package.json`, "utf8")).version.startsWith("0.5.");
    return new Site(await kind.start({ model, checkout }), model);
  }

  /** How long the fleet has for anything that it must do. */
  get timeoutMs(): number {
    return 90_000 * Math.min(2, this.equipment.slowness);
  }

  host(name: string): Host {
    return this.equipment.hosts[hostNames.indexOf(name)] as Host;
  }

  async setUp(): Promise<void> {
    for (const daemon of ["dead-man", "agent"] as const)
      await Promise.all(this.equipment.hosts.map((host) => host.start(daemon)));
    const isReady = ({ lease, hosts }: StatusItem) =>
      lease.held && lease.voter?.active && hosts.filter(({ state }) => state === "up").length === hostNames.length;
    for (const name of this.#model.hypervisors)
      await until(`${name} has a lease`, () => this.status(name).then(isReady, () => false), this.timeoutMs, 500);
    await this.shareKey("h1");
    for (const pool of poolNames) await this.must("h1", `pool add ${pool} ${this.equipment.poolSource(pool)}`);
  }

  /** Copies the fleet key to the other hypervisors, so that commands work while any one of them is away. */
  async shareKey(from: string): Promise<void> {
    this.keyFile = this.newPath("key");
    await this.must(from, `fleet key export ${this.keyFile}`);
    for (const host of this.#model.hypervisors)
      if (host !== from) await this.must(host, `fleet key import ${this.keyFile}`);
  }

  /** Returns an unused path that every host can reach, outside the share. */
  newPath(name: string): string {
    return `${this.equipment.folder}/${name}-${++this.#files}`;
  }

  /** The script that `berth policy edit` runs. */
  get editor(): string {
    return `${this.equipment.folder}/${editorName}`;
  }

  /** @param commands run before the agent starts */
  async boot(name: string, ...commands: readonly string[]): Promise<void> {
    const host = this.host(name);
    await host.powerOn();
    this.equipment.setShare(this.#model.share);
    if (this.#model.withoutBackups === name) await this.backups.unmount(host);
    for (const line of commands) await this.must(name, line);
    await host.start("dead-man");
    await host.start("agent");
  }

  async berth(host: string, line: string): Promise<Exit> {
    const exit = await this.host(host).berth(line);
    this.log(`${host}# berth ${line}\n${exit.output}[exit code ${exit.code}]`);
    if (/unknown (option|command)/.test(exit.output)) throw new Error(exit.output);
    return exit;
  }

  async ask(host: string, line: string): Promise<Question> {
    const question = await this.host(host).ask?.(line);
    if (question === undefined) throw new TypeError(`${host} has no terminal`);
    const logged = (exit: Exit, state: string) => {
      this.log(`${host}# berth ${line}\n${exit.output}[${state}]`);
      return exit;
    };
    return {
      shown: logged(question.shown, "asks"),
      confirm: () => question.confirm().then((exit) => logged(exit, `exit code ${exit.code}`)),
    };
  }

  /** Repeats a command of a documented procedure until it succeeds, and returns its output. */
  async must(host: string, line: string): Promise<string> {
    let exit: Exit;
    const attempt = async () => {
      exit = await this.berth(host, line);
      return exit.code === 0 && exit.output;
    };
    return until(`${host}# berth ${line}`, attempt, this.timeoutMs, 1_000, () => exit.output);
  }

  /** Sends a POST request if there is a body. The code is 0 for a success, and otherwise the HTTP status. */
  async api(host: string, path: string, body?: object): Promise<Exit> {
    const options = {
      ...this.host(host).socket,
      path,
      method: body ? "POST" : "GET",
      signal: AbortSignal.timeout(120_000),
    };
    const response = await new Promise<IncomingMessage>(function send(resolve, reject) {
      const sent = request(options, resolve).end(JSON.stringify(body));
      // The agent closes an idle connection without reading a request that arrives at that moment.
      const wasIdle = ({ code }: NodeJS.ErrnoException) =>
        sent.reusedSocket && ["ECONNRESET", "EPIPE"].includes(code ?? "");
      sent.on("error", (error) => (wasIdle(error) ? send(resolve, reject) : reject(error)));
    });
    const [{ statusCode = 500 }, output] = [response, await text(response)];
    if (body) this.log(`${host}# POST ${path} ${JSON.stringify(body)}\n${output} [${statusCode}]`);
    return { code: statusCode < 300 ? 0 : statusCode, output };
  }

  async get<Body>(host: string, path: string): Promise<Body> {
    const { code, output } = await this.api(host, `/v1/${path}`);
    if (code !== 0) throw new Error(`GET /v1/${path} on ${host}: ${output}`);
    return JSON.parse(output);
  }

  async list<Item>(host: string, path: string): Promise<readonly Item[]> {
    return (await this.get<{ items: Item[] }>(host, path)).items;
  }

  async status(host: string): Promise<StatusItem> {
    return (await this.list(host, "status"))[0] as StatusItem;
  }

  async policyNumber(host: string): Promise<number> {
    return (
      (await this.get<{ rollout?: { newest?: { number: number } } }>(host, "rollout")).rollout?.newest?.number ?? 0
    );
  }

  /** Returns the guests that are migrating from the host. */
  async moves(host: string): Promise<string[]> {
    const { items } = await agentOf(this.host(host).socket).move(host, "list", {});
    return items.flatMap(({ guest, phase }) => (["arrived", "boot", "failed"].includes(phase) ? [] : guest));
  }

  policyToken(host: string): Promise<string> {
    return this.host(host).run("cat /var/lib/berth/jobs/policy-token");
  }

  processes(): Process[] {
    const machines = this.equipment.hosts.filter(({ isUp }) => isUp);
    return machines.flatMap(({ name, root }) => processesOn({ host: name, root }));
  }

  runningCopy(guest: string): Process | undefined {
    return this.processes().find((process) => process.guest === guest && process.executes);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.equipment[Symbol.asyncDispose]();
  }
}
