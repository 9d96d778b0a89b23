/** Private hosts with a share. Their pools are directories on that share, or are in a Ceph cluster. */
import { mkdirSync, rmSync } from "node:fs";
import { Client, type Exit } from "../../support/fleet/client.ts";
import { Fleet } from "../../support/fleet/fleet.ts";
import { type Daemon, type FleetHost, nasPath } from "../../support/fleet/fleet-host.ts";
import { type Image, listFiles, sizeOf, writesIn } from "../oracle/disks.ts";
import { hostNames, type Model } from "../oracle/model.ts";
import { CephPools } from "./ceph-pools.ts";
import { addBridges, type Equipment, type EquipmentOptions, editorName, type Host } from "./equipment.ts";
import { ask, type Question } from "./question.ts";
import { Share } from "./share.ts";

export class PrivateEquipment implements Equipment {
  readonly folder: string;
  readonly hosts: readonly PrivateHost[];
  readonly slowness = 1;
  readonly pollMs = 200;
  readonly #fleet: Fleet;
  readonly #share: Share;
  readonly #stack = new AsyncDisposableStack();
  #ceph: CephPools | undefined;

  private constructor(fleet: Fleet, share: Share, options: EquipmentOptions) {
    this.folder = fleet.folder;
    this.hosts = fleet.hosts.map((host) => new PrivateHost(host, `${fleet.folder}/${editorName}`, options));
    this.#fleet = fleet;
    this.#share = share;
  }

  static async start(options: EquipmentOptions): Promise<PrivateEquipment> {
    const { model, checkout } = options;
    const shares: Share[] = [];
    const fleet = await Fleet.start({
      profile: model.layout.settings === "production" ? "lan-watchdog" : "lan-guarded",
      witness: model.layout.third === "witness" ? "h3" : undefined,
      guests: [],
      nas: {},
      berth: false,
      ...(checkout && { checkout }),
      prepare: ([first]) => first && shares.push(new Share(first.disk("../../storage"), model)),
    });
    const equipment = new PrivateEquipment(fleet, shares[0] as Share, options);
    for (const host of fleet.hosts) rmSync(host.disk("/etc/berth/policy/promises.cf"));
    await Promise.all(equipment.hosts.map((host) => host.run(addBridges)));
    if (model.layout.storage === "ceph") equipment.#ceph = await CephPools.start(fleet, equipment.#stack);
    return equipment;
  }

  poolSource(pool: string): string {
    return this.#ceph?.source(pool) ?? `dir:${nasPath}/${pool}`;
  }

  /** A host that is cut off still reaches the storage. */
  async cutOff(host: string | undefined): Promise<void> {
    const others = hostNames.filter((other) => other !== host);
    await (host === undefined ? this.#fleet.heal() : this.#fleet.partition([host], others));
  }

  setShare(state: Model["share"]): void {
    this.#share.set(state, this.#ceph?.servers());
  }

  onWatchdog(listener: (host: Host) => void): void {
    for (const host of this.hosts) this.#fleet.host(host.name).onWatchdog = () => listener(host);
  }

  async list(): Promise<Map<string, Image>> {
    return new Map([...listFiles(nasPath), ...((await this.#ceph?.list()) ?? [])]);
  }

  writesIn(image: string): Promise<Set<number>> {
    return writesIn(this.#ceph?.urlOf(image) ?? image);
  }

  sizeOf(image: string): Promise<number> {
    return sizeOf(this.#ceph?.urlOf(image) ?? image);
  }

  keepLogs(): void {
    this.#fleet.keepLogs();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#share.set(undefined);
    await Promise.all(this.#fleet.hosts.map((host) => host.stop()));
    await this.#stack.disposeAsync();
    this.#share.close();
    await this.#fleet.stop();
  }
}

class PrivateHost implements Host {
  readonly name: string;
  readonly address: string;
  readonly #host: FleetHost;
  readonly #editor: string;
  readonly #options: EquipmentOptions;
  #client: Client | undefined;

  constructor(host: FleetHost, editor: string, options: EquipmentOptions) {
    this.name = host.name;
    this.address = host.address;
    this.#host = host;
    this.#editor = editor;
    this.#options = options;
    // The service units give both daemons priority over guests and tools.
    host.wrapperOf = () => ["nice", "-n", "-10"];
    this.#configure();
  }

  get isUp(): boolean {
    return this.#host.isUp;
  }

  get root(): string {
    return this.#host.libvirtd.outsidePath("");
  }

  get socket(): Host["socket"] {
    return { socketPath: this.#host.socketPath, agent: false };
  }

  async run(script: string): Promise<string> {
    return (await this.#host.libvirtd.run("sh", "-ec", script)).stdout.trim();
  }

  berth(line: string): Promise<Exit> {
    if (!this.#client?.isUsable)
      this.#client = new Client(this.#host, this.#options.checkout, { USER: "ops", VISUAL: this.#editor });
    return this.#client.run(line);
  }

  ask(line: string): Promise<Question> {
    return ask(this.#host.libvirtd, line, this.#options.checkout);
  }

  async powerOn(): Promise<void> {
    this.#client = undefined;
    await this.#host.powerOn();
    await this.run(addBridges);
  }

  async powerCut(): Promise<void> {
    await this.#host.powerCut();
  }

  wipe(): void {
    const host = this.#host;
    rmSync(host.disk(""), { recursive: true });
    for (const path of ["/etc/libvirt/hooks", "/etc/berth/policy"]) mkdirSync(host.disk(path), { recursive: true });
    mkdirSync(host.stateDir, { recursive: true, mode: 0o700 });
    host.setHook(true);
    this.#configure();
  }

  start(daemon: Daemon): Promise<void> {
    return this.#host.start(daemon);
  }

  async stopAgent(signal: "SIGTERM" | "SIGKILL"): Promise<void> {
    const agent = this.#host.daemon("agent");
    if (signal === "SIGKILL") return void (await agent.kill());
    agent.signal(signal);
    await agent.ended;
  }

  #configure(): void {
    // Private hosts share the machine's uptime, which would decide whether they wait after a boot.
    this.#host.writeConfig(`volume_dir: ${nasPath}\npower_up_wait: 0\n`);
  }
}
