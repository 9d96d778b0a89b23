/** A real fleet with one large guest, and the cost of what is done to it. */
import { readFileSync } from "node:fs";
import { blockBytes, Site } from "../fleet/jobs/site.ts";
import { nasPath } from "../support/fleet/fleet-host.ts";
import { until } from "../support/until.ts";
import { sum } from "./plateau.ts";
import { cpuSecondsOf, processesIn } from "./usage.ts";

export interface Cost {
  readonly wallSeconds: number;
  /** Of every process on the fleet's hosts, including QEMU, libvirtd and the FUSE servers. */
  readonly cpuSeconds: number;
  /** The parts of that time which the FUSE servers and the guests' QEMU have taken. */
  readonly storageSeconds: number;
  readonly qemuSeconds: number;
  /** The largest resident memory of a process on the guest's host, by its name. */
  readonly memoryMib: ReadonlyMap<string, number>;
  readonly output: string;
}

export const patienceMs = 3_600_000;
const clustersPerChange = 4;

export class BackupBench {
  readonly site: Site;

  private constructor(site: Site) {
    this.site = site;
  }

  /** @param guests the virtual size and the data of each, in MiB */
  static async start(guests: Readonly<Record<string, readonly [number, number]>>, checkout?: string) {
    const command = { name: "", line: "", achieves: {}, disks: ["qcow2"] } as const;
    const subjects = Object.keys(guests).map((guest) => ({ guest, command }));
    // FUSE would otherwise split each write into pages, which no real share does.
    const nas = { options: "-o big_writes" };
    const bench = new BackupBench(await Site.start(subjects, { isPinned: true, nas, ...(checkout && { checkout }) }));
    for (const [guest, [virtualMib, dataMib]] of Object.entries(guests)) {
      const [raw, disk] = [`${bench.site.fleet.storage}/raw`, `${bench.site.fleet.storage}/${guest}-0.qcow2`];
      await bench.site.berth(`stop ${guest} --yes`);
      // Base64 of random bytes compresses to three quarters.
      await bench.sh(`for part in $(seq ${Math.ceil(dataMib / 64)}); do openssl rand -base64 ${48 << 20}; done >${raw}
        truncate -s ${dataMib}M ${raw}; qemu-img convert -f raw -O qcow2 ${raw} ${disk}; rm ${raw}
        qemu-img resize ${disk} ${virtualMib}M; sync`);
      await bench.site.berth(`start ${guest}`);
    }
    await bench.site.setUpBackups();
    return bench;
  }

  async sh(script: string): Promise<string> {
    return (await this.site.owner.libvirtd.run("bash", "-eo", "pipefail", "-c", script)).stdout;
  }

  berth(line: string): Promise<Cost> {
    return this.measure(() => this.site.berth(`${line} --timeout 60m`));
  }

  /** The script's parent is outside the host, whose processes therefore do not account for its time. */
  async peer(script: string): Promise<Cost> {
    const cost = await this.measure(() => this.sh(`cd ${nasPath}; { ${script}\n} >/dev/null; times`));
    const seconds = [...cost.output.matchAll(/(\d+)m([\d.]+)s/g)].map(
      ([, minutes, rest]) => 60 * Number(minutes) + Number(rest),
    );
    await this.sh("sync");
    return { ...cost, cpuSeconds: cost.cpuSeconds + sum(seconds) };
  }

  /** Makes a backup, and then waits for its verification, which must not slow the next measurement. */
  async backUp(guest: string) {
    const cost = await this.berth(`backup create ${guest}`);
    const last = async () => (await this.site.agent().backupList({ guest })).items.at(-1);
    const isVerified = async () => (await last())?.state === "verified";
    await until("the backup is verified", isVerified, patienceMs, 1_000);
    const { name = "", bytes = 0 } = (await last()) ?? {};
    return { ...cost, name, bytes };
  }

  /** Overwrites 1% of the data, in places of 256 KiB. @returns the bytes that have changed */
  async change(guest: string, dataMib: number): Promise<number> {
    const clusters = (dataMib * 2 ** 20) / blockBytes;
    const count = Math.ceil(clusters / 100 / clustersPerChange);
    const bytes = clustersPerChange * blockBytes;
    await this.sh(`for index in $(seq 0 ${count - 1}); do
      openssl rand -base64 ${bytes} > /run/change; chmod 644 /run/change
      at=$((index * ${clusters} / ${count} * ${blockBytes}))
      virsh qemu-monitor-command --hmp ${guest} "qemu-io -d /machine/peripheral/virtio-disk0/virtio-backend \\"write -s /run/change $at ${bytes}\\""
      done; sync`);
    return count * bytes;
  }

  async measure(work: () => Promise<string>): Promise<Cost> {
    const { hosts } = this.site.fleet;
    const [proc, memoryMib] = [this.site.owner.libvirtd.outsidePath("/proc"), new Map<string, number>()];
    const sample = () => {
      for (const { pid, name } of processesIn(proc)) {
        const [status, words] = ["status", "cmdline"].map((file) => readIfPresent(`${proc}/${pid}/${file}`));
        const kind = /backup-writer|\0agent\0/.exec(words ?? "")?.[0].replaceAll("\0", "") ?? name;
        const mib = Number(/^VmRSS:\s*(\d+)/m.exec(status ?? "")?.[1] ?? 0) / 1024;
        memoryMib.set(kind, Math.max(mib, memoryMib.get(kind) ?? 0));
      }
    };
    const sampling = setInterval(sample, 250);
    const times = () => [/^/, /^bindfs/, /^qemu-system/].map((name) => cpuSecondsOf(hosts, name));
    const [startMs, before] = [performance.now(), times()];
    const output = await work().finally(() => clearInterval(sampling));
    const wallSeconds = (performance.now() - startMs) / 1_000;
    const [cpuSeconds = 0, storageSeconds = 0, qemuSeconds = 0] = times().map((now, at) => now - (before[at] ?? 0));
    sample();
    return { wallSeconds, cpuSeconds, storageSeconds, qemuSeconds, memoryMib, output };
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.site[Symbol.asyncDispose]();
  }
}

function readIfPresent(path: string): string | undefined {
  try {
    return readFileSync(path, "utf8");
  } catch {
    return undefined;
  }
}
