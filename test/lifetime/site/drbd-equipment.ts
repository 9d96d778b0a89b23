/** Two hosts that mirror two volume groups, and a witness. Each has its own kernel, and they share no storage. */
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { profiles } from "@berth/claims";
import { makeFleet } from "@berth/fleet/membership/make-fleet";
import { Installation } from "../../storage/lab/hypervisor.ts";
import { Lab } from "../../storage/lab/lab.ts";
import type { HostName } from "../../storage/lab/machine.ts";
import { between } from "../../support/fleet/fabric.ts";
import { nasPath } from "../../support/fleet/fleet-host.ts";
import { diskBytes, type Image, volumeName, writesOf } from "../oracle/disks.ts";
import { readLogicalVolumes } from "../oracle/logical-volumes.ts";
import { hostNames, type Model, poolNames } from "../oracle/model.ts";
import type { Equipment, EquipmentOptions } from "./equipment.ts";
import { guestImage } from "./guest-image.ts";
import { LabHost } from "./lab-host.ts";
import { foreignVolume, Share } from "./share.ts";

const diskMib = 1024;
/** Each physical volume is a mapping, which can be made to fail. The offset keeps LVM from finding it twice. */
const offsetBytes = 2 ** 20;
const devicePath = (name: string) => `/dev/drbd/by-res/${name}/0`;
const forEachPool = (script: (pool: string, index: number) => string) => poolNames.map(script).join("\n");

export class DrbdEquipment implements Equipment {
  readonly folder: string;
  readonly slowness = 3;
  readonly pollMs = 1_000;
  hosts: readonly LabHost[] = [];
  readonly #lab: Lab;
  readonly #model: Model;
  readonly #share: Share;
  readonly #deadDisks = new Set<string>();
  #cuts: { host?: string | undefined; isLinkBroken?: boolean } = {};

  private constructor(lab: Lab, model: Model) {
    this.folder = lab.directory;
    this.#lab = lab;
    this.#model = model;
    // Only the template and the other read-only files are taken from it.
    mkdirSync(`${this.folder}/share`);
    this.#share = new Share(`${this.folder}/share`, model);
  }

  static async start({ model, checkout }: EquipmentOptions): Promise<DrbdEquipment> {
    if (checkout !== undefined) throw new Error("another checkout cannot be tested on DRBD");
    const equipment = new DrbdEquipment(await Lab.start(), model);
    await equipment.#install();
    return equipment;
  }

  async #install(): Promise<void> {
    const berth = new Installation(`${this.folder}/berth`);
    const disksMiB = poolNames.map(() => diskMib + 1);
    const booting = Promise.all(hostNames.map((name) => this.#lab.boot(name as HostName, { disksMiB })));
    const [machines] = await Promise.all([booting, berth.build()]);
    const plans = machines.map(({ name, directory, address }) => ({
      host: name,
      stateDir: `${directory}/state`,
      listen: [`/ip4/${address}/tcp/7946`],
      hypervisor: this.#model.hypervisors.includes(name),
    }));
    await makeFleet(plans, { fleet: "e2e", profile: profiles.standard });
    for (const index of poolNames.keys()) writeFileSync(`${this.folder}/foreign${index}`, guestImage(1 + index));
    this.hosts = machines.map((each) => new LabHost(this.#lab, each, berth, () => this.#attachment(each.name)));
    await Promise.all(this.hosts.map((host) => host.powerOn()));
    await Promise.all(this.#model.hypervisors.map((name) => this.createGroups(name)));
  }

  #host(name: string): LabHost {
    return this.hosts[hostNames.indexOf(name)] as LabHost;
  }

  #table(host: string, index: number): string {
    const target = this.#deadDisks.has(host) ? "error" : `linear /dev/ubd${"ab"[index]} ${offsetBytes / 512}`;
    return `--table '0 ${diskMib * 2048} ${target}'`;
  }

  #attachment(host: string): string {
    return `systemd-tmpfiles --create lvm2.conf
      mkdir ${nasPath}; cp ${this.folder}/share/{template.qcow2,key.pub,tools.iso} ${nasPath}
      ${forEachPool((pool, index) => `dmsetup create disk_${pool} ${this.#table(host, index)}`)}`;
  }

  async setDisks(host: string, state: "dead" | "working"): Promise<void> {
    this.#deadDisks[state === "dead" ? "add" : "delete"](host);
    const reload = (pool: string, index: number) =>
      `dmsetup reload disk_${pool} ${this.#table(host, index)}; dmsetup resume disk_${pool}`;
    await this.#host(host).run(forEachPool(reload));
  }

  /** The new disks have no volume groups, but are full of what a volume must never show. */
  swapDisks(host: string): void {
    for (const file of this.#host(host).machine.diskFiles)
      writeFileSync(file, Buffer.alloc(128 * 2 ** 20, 1), { flag: "r+" });
  }

  /** Only the other fleet's volume in `fast` has a mark. */
  async createGroups(host: string): Promise<void> {
    const create = (pool: string, index: number) => `
      vgcreate ${pool} /dev/mapper/disk_${pool}
      lvcreate -y -L 4M -n ${foreignVolume} --setautoactivation n ${index === 0 ? "--addtag berth-fleet-1=another" : ""} ${pool}
      dd if=${this.folder}/foreign${index} of=/dev/${pool}/${foreignVolume} bs=4M oflag=direct
      udevadm settle; lvchange -an ${pool}/${foreignVolume}`;
    await this.#host(host).run(forEachPool(create));
  }

  poolSource(pool: string): string {
    return `drbd:${pool} --hosts ${this.#model.hypervisors.join(",")}`;
  }

  cutOff(host: string | undefined): Promise<void> {
    return this.#cut({ host });
  }

  setLink(state: "broken" | "working"): Promise<void> {
    return this.#cut({ isLinkBroken: state === "broken" });
  }

  #cut(change: { host?: string | undefined; isLinkBroken?: boolean }): Promise<void> {
    const { host, isLinkBroken } = Object.assign(this.#cuts, change);
    const link = between(["h1"], ["h2"]).map((cut) => ({ ...cut, port: "7400-7699" as const }));
    const others = hostNames.filter((other) => other !== host);
    return this.#lab.fabric.cut([
      ...(host === undefined ? [] : between([host], others)),
      ...(isLinkBroken ? link : []),
    ]);
  }

  setShare(): void {}

  /** Reads the replicas from the files behind the disks, so that it does not matter which hosts are up. */
  #replicas() {
    const { hypervisors, fault } = this.#model;
    const hasDisks = (host: string) =>
      !this.#deadDisks.has(host) && !(fault?.kind === "removed" && fault.host === host);
    const replicas = hypervisors.filter(hasDisks).flatMap((host) =>
      poolNames.flatMap((pool, index) =>
        [...readLogicalVolumes(this.#host(host).machine.diskFiles[index] ?? "", offsetBytes)]
          .filter(([name]) => /^berth-.*(?<!-meta|-draft)$/.test(name))
          // The other fleets' volumes have the same name in both pools.
          .map(([name, data]) => ({
            pool,
            path: name === foreignVolume ? `/dev/${pool}/${name}` : devicePath(name),
            writes: [...writesOf(data)],
          })),
      ),
    );
    return Map.groupBy(replicas, ({ path }) => path);
  }

  /** A replica may lag behind, but loses no write, because these volumes have no snapshots. */
  async list(): Promise<Map<string, Image>> {
    const images = new Map<string, Image>();
    for (const [path, replicas] of this.#replicas()) {
      const writes = new Set(replicas.flatMap(({ writes }) => writes));
      images.set(path, { pool: replicas[0]?.pool, version: [...writes].sort().join(" ") });
    }
    return images;
  }

  async writesIn(image: string, host: string): Promise<Set<number>> {
    const copy = `${this.#host(host).machine.directory}/copy`;
    await this.#host(host).run(`dd if=${image} of=${copy} bs=${diskBytes} count=1 iflag=direct`);
    return writesOf(readFileSync(copy));
  }

  async sizeOf(image: string): Promise<number> {
    const host = this.#host(this.#model.availableHypervisors[0] ?? "");
    return 512 * Number(await host.run(`cat /sys/block/$(basename $(readlink -f ${image}))/size`));
  }

  /** Unless a condition prevents it, every volume must come to have two equal replicas, with or without a guest. */
  async awaited(): Promise<readonly string[]> {
    if (!this.#model.canMirror || this.#model.busy.size > 0) return [];
    const volumes = [...this.#replicas()].filter(([path]) => volumeName(path) !== foreignVolume);
    const differing = volumes.filter(([, [one, other]]) => one?.writes.join() !== other?.writes.join());
    if (differing.length > 0) return differing.map(([path]) => `the replicas of ${volumeName(path)} differ`);
    const state = await this.#host("h1").run("cat /proc/drbd");
    const inSync = state.match(/cs:Connected .* ds:UpToDate\/UpToDate/g)?.length ?? 0;
    return inSync === volumes.length ? [] : [`${inSync} of ${volumes.length} volumes are in sync`];
  }

  keepLogs(): void {
    this.#lab.keepsDirectory = true;
    for (const { machine } of this.hosts) writeFileSync(`${machine.directory}/console.log`, machine.console);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.hosts.map((host) => host.powerCut()));
    this.#share.close();
    await this.#lab[Symbol.asyncDispose]();
  }
}
