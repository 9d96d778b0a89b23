/** Three hosts: h1 signs policy and runs no guest, h2 runs every guest and suffers the faults, and h3 takes over. */
import { execFileSync } from "node:child_process";
import { readdirSync } from "node:fs";
import { agentClient } from "@berth/agent/api/client";
import type { BackupItem } from "@berth/agent/status/items/backup-items";
import type { JobItem } from "@berth/agent/status/items/job-items";
import { Semaphore } from "@berth/runtime/process/semaphore";
import { osXml } from "../../differential/guest.ts";
import { monitor, stateOn } from "../../differential/observe.ts";
import { Client } from "../../support/fleet/client.ts";
import { Fleet, type ProfileName } from "../../support/fleet/fleet.ts";
import { type FleetHost, nasPath } from "../../support/fleet/fleet-host.ts";
import { uuidOf } from "../../support/fleet/fleet-policy.ts";
import { until } from "../../support/until.ts";
import type { Command } from "./commands.ts";
import { Gate } from "./gate.ts";
import { ProcessWatch } from "./process-watch.ts";

export interface Subject {
  readonly guest: string;
  readonly command: Command;
}

export interface SiteOptions {
  /** The hosts begin with the release in this directory. */
  readonly checkout?: string;
  /** @default "standard" */
  readonly profile?: ProfileName;
  /** Puts the storage on a small file system, which a host loses if it reboots. */
  readonly isSmall?: true;
  /** Policy names h2 for every guest, which is pinned there. */
  readonly isPinned?: true;
  readonly nas?: { readonly options: string };
}

export const blockBytes = 65_536;
export const timeoutMs = 120_000;

/** The image for `berth new` has a boot sector that halts, so that its guests use no CPU. */
const baseImages = String.raw`mkdir base pool; cd base
  qemu-img create -q -f raw raw 1M; qemu-io -f raw -c 'write -P 1 0 64k' raw; qemu-img convert -O qcow2 raw qcow2
  printf '\372\364%508s\125\252' > halt; truncate -s 1M halt; qemu-img convert -O qcow2 halt halt.qcow2
  echo ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAI${"B".repeat(43)} > key.pub; cd ..`;

export class Site {
  readonly fleet: Fleet;
  readonly gate: Gate;
  readonly processes: ProcessWatch;
  readonly signer: FleetHost;
  readonly owner: FleetHost;
  readonly #clients = new Map<FleetHost, Client>();

  private constructor(fleet: Fleet) {
    this.fleet = fleet;
    this.gate = new Gate(`${fleet.folder}/gate`);
    this.processes = new ProcessWatch(fleet.hosts);
    this.signer = fleet.host("h1");
    this.owner = fleet.host("h2");
  }

  /** Resolves once every guest runs on h2 and has its history. */
  static async start(subjects: readonly Subject[], options: SiteOptions): Promise<Site> {
    const { profile = "standard", isSmall, isPinned, checkout, nas = {} } = options;
    const existing = subjects.filter(({ command }) => command.disks.length > 0);
    let mounted: string | undefined;
    const fleet = await Fleet.start({
      profile,
      guests: existing.map((subject) => ({
        name: subject.guest,
        host: isPinned ? "h2" : "web",
        edit: () => guestXml(subject),
      })),
      config: [`volume_dir: ${nasPath}`, "sign_for_members: true"],
      ...(checkout !== undefined && { checkout }),
      nas,
      berth: false,
      prepare([first]) {
        mounted = isSmall && first?.disk("../../storage");
        if (mounted) execFileSync("mount", ["-t", "tmpfs", "-o", "size=600M,mode=755", "small", mounted]);
      },
      // The hosts keep their own copies of the mount.
    }).finally(() => mounted && execFileSync("umount", [mounted]));
    const site = new Site(fleet);
    try {
      await site.#populate(existing);
      return site;
    } catch (cause) {
      const logs = fleet.keepLogs();
      await site[Symbol.asyncDispose]();
      throw new Error(`the guests could not be prepared: ${cause}\n${logs}`, { cause });
    }
  }

  async #populate(subjects: readonly Subject[]): Promise<void> {
    const { fleet } = this;
    const copies = subjects.flatMap(({ guest, command }) =>
      command.disks.map((format, index) => `cp base/${format} ${guest}-${index}.${format}`),
    );
    await this.sh([baseImages, ...copies].join("\n"));
    this.owner.setClass("web", true);
    await Promise.all(fleet.hosts.map((host) => this.startBerth(host)));
    await fleet.calm([]);
    await this.berth("policy push /etc/berth/policy --yes --wait");
    await this.berth(`pool add p dir:${nasPath}/pool`, this.signer);
    if (subjects.some(({ command }) => /^(?:backup|restore) /.test(command.line))) await this.setUpBackups();
    const allRun = async () =>
      (await this.agent(this.owner).snapshot()).claims.guests.filter(({ phase }) => phase === "running").length ===
      subjects.length;
    await until("every guest runs", allRun, timeoutMs, 500);
    fleet.host("h3").setClass("web", true);
    fleet.host("h3").reload();
    await forEach(subjects, async (subject) => {
      for (const step of subject.command.history ?? [])
        if (typeof step === "string") await this.berth(step.replaceAll("$G", subject.guest));
        else for (const disk of subject.command.disks.keys()) await this.write(subject.guest, disk, step, 0, step);
    });
  }

  get keyFile(): string {
    return `${this.fleet.folder}/recovery.key`;
  }

  /** The daily backups begin twelve hours from now. */
  async setUpBackups(): Promise<void> {
    await this.sh("mkdir -p backup");
    const at = `${(new Date().getHours() + 12) % 24}:00`;
    await this.berth(`backup setup ${nasPath}/backup --at ${at} --key-file ${this.keyFile}`, this.signer);
  }

  async startBerth(host: FleetHost): Promise<void> {
    // A test can replace the agents' tools in `bin`.
    const preload = [
      `NODE_OPTIONS=--import=${import.meta.dirname}/preload.ts`,
      `TEST_GATE=${this.fleet.folder}/gate`,
      `PATH=${this.fleet.folder}/bin:${process.env.PATH}`,
    ];
    // The service units give both daemons priority over guests and tools.
    host.wrapperOf = (daemon) => ["nice", "-n", "-10", "env", ...(daemon === "agent" ? preload : [])];
    await host.libvirtd.run("ip", "link", "add", "br0", "up", "type", "bridge");
    await host.start("dead-man");
    await host.start("agent");
  }

  agent({ socketPath } = this.signer) {
    return agentClient({ socketPath, deadlineMs: 30_000 });
  }

  client(host = this.owner): Client {
    const known = this.#clients.get(host);
    const client = known?.isUsable ? known : new Client(host);
    this.#clients.set(host, client);
    return client;
  }

  /** @throws Error with the output if the command fails */
  async berth(line: string, host = this.owner): Promise<string> {
    const { code, output } = await this.client(host).run(line);
    if (code !== 0) throw new Error(`berth ${line}: ${output}`);
    return output;
  }

  async lineOf({ guest, command: { line } }: Subject): Promise<string> {
    const backup = line.includes("$B") ? await this.lastBackup(guest) : undefined;
    return line.replaceAll("$G", guest).replaceAll("$B", backup?.name ?? "");
  }

  async lastBackup(guest: string): Promise<BackupItem | undefined> {
    return (await this.agent().backupList({ guest })).items.at(-1);
  }

  /** Asks h3, which no fault strikes. */
  async jobs(): Promise<readonly JobItem[]> {
    return (await this.agent(this.fleet.host("h3")).list("jobs")).items;
  }

  /** Runs a script in the shared storage on h1, where no guest locks an image. */
  async sh(script: string): Promise<string> {
    return (await this.signer.libvirtd.run("sh", "-ec", `cd ${nasPath}; ${script}`)).stdout;
  }

  files(): string[] {
    const list = (prefix: string) =>
      readdirSync(this.signer.libvirtd.outsidePath(`${nasPath}/${prefix}`)).map((name) => prefix + name);
    return [...list("").filter((name) => !["backup", "base", "pool"].includes(name)), ...list("pool/")];
  }

  /** Returns libvirt's state of the guest on the host that comes closest to running it. */
  async locate(guest: string): Promise<{ readonly host?: FleetHost; readonly state: string }> {
    const hosts = this.fleet.hosts.filter(({ isUp }) => isUp);
    const found = await Promise.all(hosts.map(async (host) => ({ host, state: await stateOn(host.libvirtd, guest) })));
    const defined = found.filter(({ state }) => state !== "undefined");
    return defined.find(({ state }) => state !== "shutoff") ?? defined[0] ?? { state: "undefined" };
  }

  /** Fills blocks of a disk through the guest's QEMU, and flushes them. */
  async write(guest: string, disk: number, byte: number, block: number, blocks = 1): Promise<void> {
    const { host = this.owner } = await this.locate(guest);
    for (const line of [`write -P ${byte} ${block * blockBytes} ${blocks * blockBytes}`, "flush"])
      await monitor(host.libvirtd, guest, `qemu-io -d /machine/peripheral/virtio-disk${disk}/virtio-backend "${line}"`);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.processes.close();
    this.gate.close();
    await this.fleet.stop();
  }
}

export function forEach<Item, Result>(items: readonly Item[], work: (item: Item) => Promise<Result>) {
  const limiter = new Semaphore(8);
  return Promise.all(items.map((item) => limiter.run(() => work(item))));
}

function guestXml({ guest, command }: Subject): string {
  const disks = command.disks.map(
    (format, index) =>
      `<disk type='file'><driver type='${format}'/><source file='${nasPath}/${guest}-${index}.${format}'/><target dev='vd${"ab"[index]}'/></disk>`,
  );
  return `<domain type='qemu'><name>${guest}</name><uuid>${uuidOf(guest)}</uuid><memory unit='MiB'>16</memory>
    <vcpu>1</vcpu>${osXml(command.firmware ?? "bios")}
    <devices><controller type='usb' model='none'/><memballoon model='none'/>${disks.join("")}</devices></domain>`;
}
