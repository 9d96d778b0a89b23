/** The fleet of one sequence, as its operator reaches it. */
import { mkdirSync, readFileSync, rmSync } from "node:fs";
import { type IncomingMessage, request } from "node:http";
import { text } from "node:stream/consumers";
import type { StatusItem } from "@berth/agent/status/items/status-items";
import { Client, type Exit } from "../../support/fleet/client.ts";
import { Fleet } from "../../support/fleet/fleet.ts";
import { type FleetHost, nasPath, watchdogPath } from "../../support/fleet/fleet-host.ts";
import { agentOf } from "../../support/fleet/moving-fleet.ts";
import { until } from "../../support/until.ts";
import { hostNames, type Model, poolNames } from "../oracle/model.ts";
import { type Process, processesOn } from "../oracle/processes.ts";
import { Share } from "./share.ts";

export class Site {
  readonly fleet: Fleet;
  readonly share: Share;
  readonly #model: Model;
  readonly #checkout: string | undefined;
  readonly #clients = new Map<string, Client>();
  #files = 0;
  /** The newest copy of the fleet key. */
  keyFile = "";
  /** Receives each command and its output. */
  log: (text: string) => void = () => {};

  private constructor(fleet: Fleet, share: Share, model: Model, checkout: string | undefined) {
    this.fleet = fleet;
    this.share = share;
    this.#model = model;
    this.#checkout = checkout;
  }

  /** Starts the machines. {@link setUp} then starts Berth. */
  static async start(model: Model, checkout: string | undefined): Promise<Site> {
    const shares: Share[] = [];
    const fleet = await Fleet.start({
      profile: model.layout.settings === "production" ? "lan-watchdog" : "lan",
      witness: model.layout.third === "witness" ? "h3" : undefined,
      guests: [],
      nas: {},
      berth: false,
      ...(checkout && { checkout }),
      prepare: ([first]) => first && shares.push(new Share(first.disk("../../storage"))),
    });
    return new Site(fleet, shares[0] as Share, model, checkout);
  }

  async setUp(): Promise<void> {
    for (const host of this.fleet.hosts) {
      rmSync(host.disk("/etc/berth/policy/promises.cf"));
      this.#configure(host);
      await this.#addBridges(host);
    }
    await this.fleet.startBerth();
    for (const name of this.#model.hypervisors)
      await until(`${name} has a lease`, () => this.fleet.host(name).isReady(hostNames), 90_000, 200);
    await this.shareKey("h1");
    for (const pool of poolNames) await this.must("h1", `pool add ${pool} dir:${nasPath}/${pool}`);
    if (this.#model.layout.settings === "production")
      await this.must("h1", "config set --fleet guest_defaults.on_isolated run_if_pinned");
  }

  #configure(host: FleetHost): void {
    const watchdog = this.#model.layout.settings === "production" ? `watchdog: ${watchdogPath}\n` : "";
    // Private hosts share the machine's uptime, which would decide whether they wait after a boot.
    host.writeConfig(`volume_dir: ${nasPath}\npower_up_wait: 0\n${watchdog}`);
    // The service units give both daemons priority over guests and tools.
    host.wrapperOf = () => ["nice", "-n", "-10"];
  }

  async #addBridges({ libvirtd }: FleetHost): Promise<void> {
    await libvirtd.run("sh", "-ec", "for name in br0 br1; do ip link add $name up type bridge; done");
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
    return `${this.fleet.folder}/${name}-${++this.#files}`;
  }

  /** The script that `berth policy edit` runs. */
  get editor(): string {
    return `${this.fleet.folder}/editor`;
  }

  /** Gives a host that is off an empty system disk with Berth's package and configuration. */
  wipe(name: string): void {
    const host = this.fleet.host(name);
    rmSync(host.disk(""), { recursive: true });
    for (const path of ["/etc/libvirt/hooks", "/etc/berth/policy"]) mkdirSync(host.disk(path), { recursive: true });
    mkdirSync(host.stateDir, { recursive: true, mode: 0o700 });
    host.setHook(true);
    this.#configure(host);
  }

  /** @param commands run before the agent starts */
  async boot(name: string, ...commands: readonly string[]): Promise<void> {
    const host = this.fleet.host(name);
    this.#clients.delete(name);
    await host.powerOn();
    await this.#addBridges(host);
    this.share.set(this.#model.share);
    for (const line of commands) await this.must(name, line);
    await host.start("dead-man");
    await host.start("agent");
  }

  async stopAgent(name: string): Promise<void> {
    const agent = this.fleet.host(name).daemon("agent");
    agent.signal("SIGTERM");
    await agent.ended;
  }

  async berth(host: string, line: string): Promise<Exit> {
    const known = this.#clients.get(host);
    const variables = { USER: "ops", VISUAL: this.editor };
    const client = known?.isUsable ? known : new Client(this.fleet.host(host), this.#checkout, variables);
    this.#clients.set(host, client);
    const exit = await client.run(line);
    this.log(`${host}# berth ${line}\n${exit.output}[exit code ${exit.code}]`);
    if (/unknown (option|command)/.test(exit.output)) throw new Error(exit.output);
    return exit;
  }

  /** Repeats a command of a documented procedure until it succeeds, and returns its output. */
  async must(host: string, line: string): Promise<string> {
    let exit: Exit;
    const attempt = async () => {
      exit = await this.berth(host, line);
      return exit.code === 0 && exit.output;
    };
    return until(`${host}# berth ${line}`, attempt, 90_000, 1_000, () => exit.output);
  }

  /** Sends a POST request if there is a body. The code is 0 for a success, and otherwise the HTTP status. */
  async api(host: string, path: string, body?: object): Promise<Exit> {
    const { socketPath } = this.fleet.host(host);
    const options = {
      socketPath,
      path,
      method: body ? "POST" : "GET",
      agent: false,
      signal: AbortSignal.timeout(120_000),
    };
    const response = await new Promise<IncomingMessage>((resolve, reject) => {
      request(options, resolve).on("error", reject).end(JSON.stringify(body));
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
    const { items } = await agentOf(this.fleet.host(host)).move(host, "list", {});
    return items.flatMap(({ guest, phase }) => (["arrived", "boot", "failed"].includes(phase) ? [] : guest));
  }

  policyToken(host: string): string {
    return readFileSync(`${this.fleet.host(host).stateDir}/jobs/policy-token`, "utf8").trim();
  }

  processes(): Process[] {
    const machines = this.fleet.hosts.filter(({ isUp }) => isUp);
    return machines.flatMap(({ name, libvirtd }) => processesOn({ host: name, root: libvirtd.outsidePath("") }));
  }

  runningCopy(guest: string): Process | undefined {
    return this.processes().find((process) => process.guest === guest && process.executes);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.share.set(undefined);
    await Promise.all(this.fleet.hosts.map((host) => host.stop()));
    this.share.close();
    await this.fleet.stop();
  }
}
