/** Two servers with the volume group `vg0` and a private link, and a witness. The guest `db` begins on a file of h1. */
import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { profiles } from "@berth/claims";
import { afterAll, beforeAll, beforeEach, expect, vi } from "vitest";
import { fleetConfig } from "../../support/fleet/fleet-policy.ts";
import { type Installation, startLibvirt, startService } from "../lab/hypervisor.ts";
import { enableLvm } from "../lab/iscsi.ts";
import type { Lab } from "../lab/lab.ts";
import type { HostName, Machine } from "../lab/machine.ts";
import { readSectors, startLabTestbed } from "../scenarios/lab-testbed.ts";
import { berth as berthOutside, diagnose, nextWrite } from "../scenarios/scenarios.ts";
import { commonConfig, type Testbed } from "../scenarios/testbed.ts";
import { type Host, hostNames } from "../scenarios/writing-guest.ts";
import { localDisk } from "./local-disk.ts";

export const soon = { timeout: 120_000, interval: 1_000 };
export const linkedHosts = "--hosts h1=10.79.0.1,h2=10.79.0.2";

/** A part of a disk. `target` is its device-mapper target. */
export interface Segment {
  readonly mib: number;
  readonly target: string;
}

/** Each disk is a mapping below /dev/mapper, so that it can fail or be huge. `vg0` is on `sdb`. */
type Disks = { readonly sdb: readonly Segment[] } & Readonly<Record<string, readonly Segment[]>>;

/** Stores its data on the machine's disk. The offset must not be 0, or LVM would find the group there too. */
export const linear = (offsetMib: number, mib: number): Segment[] => [
  { mib, target: `linear /dev/ubda ${2048 * offsetMib}` },
];

/** Reads as zeros, and discards what is written. */
export const hole = (mib: number): Segment[] => [{ mib, target: "zero" }];

function tableOf(segments: readonly Segment[]): string {
  const startOf = (index: number) => segments.slice(0, index).reduce((sum, { mib }) => sum + mib, 0);
  return segments.map(({ mib, target }, index) => `${2048 * startOf(index)} ${2048 * mib} ${target}`).join("\n");
}

export const readGuestDisk = (owner: Machine) =>
  readSectors(owner, "$(virsh domblklist db | awk '/hda/ { print $2 }')", "iflag=direct");

/** Starts a site before the file's first test. Each test continues with the fleet that the last one has left. */
export function useMirroredSite(disks: Disks, storedMib = 128): MirroredSite {
  const site = new MirroredSite(disks);
  vi.setConfig({ testTimeout: 900_000, hookTimeout: 900_000 });
  beforeAll(() => site.start(storedMib));
  beforeEach(({ onTestFailed }) => onTestFailed(async () => console.error(await diagnose(site.bed)), 300_000));
  afterAll(() => site.bed?.[Symbol.asyncDispose]());
  return site;
}

class MirroredSite {
  bed!: Testbed;
  /** Whether a host that boots gets the address of its private link. */
  hasLink = true;
  #lab!: Lab;
  #installation!: Installation;
  #storedMib = 0;
  readonly #disks: Disks;
  readonly #machines = new Map<HostName, Machine>();

  constructor(disks: Disks) {
    this.#disks = disks;
  }

  async start(storedMib: number): Promise<void> {
    this.#storedMib = storedMib;
    this.bed = await startLabTestbed(
      async (lab, hosts, installation) => {
        [this.#lab, this.#installation] = [lab, installation];
        for (const host of hosts) this.#machines.set(host.name, host);
        await Promise.all(hosts.map((host) => this.#attach(host)));
        await this.onBoth("vgcreate vg0 /dev/mapper/sdb; sync");
        const disk = await localDisk(hosts[0]);
        return { disk, attach: (host) => this.#attach(host), cutPath: async () => {}, read: readGuestDisk };
      },
      { profile: profiles.standard, disksMiB: [storedMib] },
    );
    await nextWrite(this.bed);
    await this.berth("policy push /etc/berth/policy --yes --wait");
  }

  machine(host: HostName): Machine {
    const machine = this.#machines.get(host);
    if (machine === undefined) throw new Error(`the site has no host ${host}`);
    return machine;
  }

  sh = (host: HostName, script: string) => this.machine(host).run(script, { timeoutMs: 800_000 });
  onBoth = (script: string) => Promise.all(hostNames.map((host) => this.sh(host, script)));
  berth = (line: string) => this.sh("h1", `berth ${line} 2>&1`);
  failing = (line: string) => this.sh("h1", `if berth ${line} 2>&1; then exit 1; fi`);

  /** Runs a command that signs nothing outside the lab, which is much faster. It ignores the exit code. */
  ask = (line: string, host: Host = "h1"): Promise<string> =>
    berthOutside(this.bed, host, ...line.split(" ")).catch((error) => `${error.stdout}${error.stderr}`);

  /** The line of `berth get jobs` for the first job that has this text. */
  job = async (text: string) => (await this.ask("get jobs")).split("\n").find((line) => line.includes(text)) ?? "";
  cancel = async (text: string) => this.ask(`cancel ${(await this.job(text)).split(" ")[0]}`);

  /** The newest volume that has this part in its name. */
  volume = (part: string) => this.sh("h1", `ls -t /etc/drbd.d | sed -n 's/\\.res$//p' | grep -m 1 -- ${part}`);

  stateOf = (host: HostName, name: string) => this.sh(host, `echo $(drbdadm role ${name}) $(drbdadm dstate ${name})`);

  untilInSync = (name: string, host: HostName = "h1") =>
    expect.poll(() => this.stateOf(host, name), soon).toContain("UpToDate/UpToDate");

  breakDisk = (host: Host, disk: string) =>
    this.sh(
      host,
      `dmsetup reload ${disk} --table "0 $(blockdev --getsz /dev/mapper/${disk}) error"; dmsetup resume ${disk}`,
    );

  /** Detaches the disk `vda` from `db`, which runs on h1. */
  detach = async (): Promise<void> => {
    await this.berth("detach db --disk vda --timeout 3s || true");
    // The guest has no driver that would release the disk, which a reset does in its place.
    await this.sh("h1", "virsh reset db");
    const name = await this.volume("db-vda");
    await expect.poll(() => this.stateOf("h1", name), soon).toContain("Secondary/Secondary");
  };

  /** Gives a host that is off empty disks and a new installation, which has no fleet. */
  wipe(host: Host): void {
    const { directory, diskFiles } = this.machine(host);
    for (const file of ["system", "hook"]) rmSync(join(directory, file));
    for (const file of diskFiles) writeFileSync(file, Buffer.alloc(this.#storedMib << 20, "unused"));
  }

  /** Boots a further host, which has Berth and libvirt but no fleet. */
  async addMachine(host: HostName): Promise<void> {
    const machine = await this.#lab.boot(host, { disksMiB: [this.#storedMib] });
    this.#machines.set(host, machine);
    await Promise.all([this.#attach(machine), startLibvirt(machine, this.#installation)]);
    for (const service of ["dead-man", "agent"] as const) await startService(machine, this.#installation, service);
  }

  /** The lab has no path unit that would start the agent. */
  async join(host: HostName): Promise<void> {
    const machine = this.machine(host);
    const token = await this.sh("h1", `berth token create --for ${host} 2>/dev/null`);
    await machine.writeFile("/etc/berth/config.yaml", fleetConfig(commonConfig));
    await machine.run(`BERTH_TOKEN=${token} berth fleet join --listen /ip4/${machine.address}/tcp/7946
      systemctl start berth-dead-man berth-agent`);
  }

  async #attach(host: Machine): Promise<void> {
    await enableLvm(host);
    const mappings = Object.entries(this.#disks).map(
      ([name, segments]) => `echo '${tableOf(segments)}' | dmsetup create ${name}`,
    );
    await host.run(`
      mkdir -p /var/lib/drbd /usr/lib/berth; ln -sfn ${this.#installation.directory} /usr/lib/berth/current
      ${this.hasLink ? `ip address add 10.79.0.${host.name[1]}/24 dev eth0` : ""}
      ${mappings.join("\n")}`);
  }
}
