/** The fleet of `--case commands`, and beside it a host without Berth for the plain tools. */
import { readFileSync, writeFileSync } from "node:fs";
import { importedPolicy } from "@berth/agent/converge/imported-policy";
import { isUnderWay } from "@berth/agent/status/items/job-items";
import { policyTokenPath } from "@berth/fleet/store/jobs-path";
import { connect } from "node-libvirt";
import { textRequest } from "../../packages/agent/src/api/socket-request.ts";
import { Site } from "../fleet/jobs/site.ts";
import { launcher, nasPath } from "../support/fleet/fleet-host.ts";
import { type PrivateLibvirtd, startLibvirtd } from "../support/libvirtd.ts";
import { until } from "../support/until.ts";
import { type ApiRequest, spareVolume } from "./command-rows.ts";
import { benchGuests } from "./guest-policy.ts";
import { measure } from "./process.ts";
import { HostCpu } from "./usage.ts";

export interface Input {
  readonly guests: number;
  readonly diskGib: number;
}

export interface Timing {
  readonly wallSeconds: number;
  /** Of the client and of every process on the hosts, without their idle rate and the guests' own code. */
  readonly cpuSeconds: number;
}

/** The QEMU guests, on h2. The plain host has one more, named `plain`. */
export const subjects = ["cli", "api"] as const;
const timeoutMs = 300_000;
const nasOptions = "-o big_writes";

export class CommandSite {
  readonly site: Site;
  readonly others: readonly string[];
  readonly #plain: PrivateLibvirtd;
  readonly #resources: AsyncDisposableStack;
  readonly #cpu: Readonly<Record<"fleet" | "plain", HostCpu>>;
  /** The cores that the idle fleet uses. */
  #idleRate = 0;

  private constructor(site: Site, plain: PrivateLibvirtd, others: readonly string[], resources: AsyncDisposableStack) {
    this.site = site;
    this.#plain = plain;
    this.others = others;
    this.#cpu = { fleet: new HostCpu(site.fleet.hosts), plain: new HostCpu([{ libvirtd: plain }]) };
    this.#resources = resources;
  }

  static async start({ guests, diskGib }: Input): Promise<CommandSite> {
    process.env.BERTH_TEST_RECORDS = "yes";
    await using starting = new AsyncDisposableStack();
    const command = { name: "", line: "", achieves: {}, disks: ["qcow2"] } as const;
    const real = subjects.map((guest) => ({ guest, command }));
    const site = starting.use(await Site.start(real, { isPinned: true, nas: { options: nasOptions } }));
    const plain = starting.use(await startLibvirtd());
    const { storage } = site.fleet;
    await site.berth(`stop ${subjects.join(" ")} --yes`);
    // Each disk has a file system with 32 MiB of data, which compresses to three quarters.
    await site.sh(`mkdir second tree; echo timed >tree/note; openssl rand -base64 ${24 << 20} >tree/data
      mke2fs -q -t ext4 -d tree raw 64M; qemu-img create -q -f qcow2 pool/${spareVolume}.qcow2 ${diskGib}G
      for guest in ${subjects.join(" ")} plain; do
        qemu-img convert -f raw -O qcow2 raw $guest-0.qcow2; qemu-img resize -q $guest-0.qcow2 ${diskGib}G
      done; rm -r raw tree`);
    await site.berth(`start ${subjects.join(" ")}`);
    await site.setUpBackups();

    const existing = benchGuests(storage, guests - subjects.length);
    const policy = (name: string) => site.signer.disk(`/etc/berth/policy/${name}.cf`);
    const control = 'inputs => { "others.cf" }; bundlesequence => { "others", ';
    writeFileSync(policy("others"), importedPolicy({ existing, environmentHost: "any", bundle: "others" }));
    site.signer.writePolicy(readFileSync(policy("promises"), "utf8").replace("bundlesequence => { ", control));
    await site.berth("policy push /etc/berth/policy --yes --wait", site.signer);

    await plain.run(
      "sh",
      "-ec",
      `mkdir ${nasPath}; bindfs -o attr_timeout=0,entry_timeout=0 ${nasOptions} ${storage} ${nasPath}`,
    );
    const xml = site.fleet
      .xmlOf("cli")
      .replace(/<uuid>.*<\/uuid>/, "")
      .replaceAll(/\bcli\b/g, "plain");
    writeFileSync(plain.outsidePath("/run/plain.xml"), xml);
    await plain.virsh("define /run/plain.xml; start plain");
    // The test driver keeps its guests for as long as a connection is open.
    const connection = starting.use(await connect(plain.testUri()));
    for (const { xml } of existing) await connection.domains.create(await connection.domains.define(xml));

    const names = existing.map(({ name }) => name);
    return new CommandSite(site, plain, names, starting.move());
  }

  /** Waits until the guests have started and the hosts have stored their records, and measures the idle fleet. */
  async calibrate(): Promise<number> {
    await this.untilSteady();
    let last = Number.POSITIVE_INFINITY;
    const hasLeveled = async () => {
      const rate = await this.#rateOf(this.#cpu.fleet, 3_000);
      [this.#idleRate, last] = [Math.min(rate, last), rate];
      return this.#idleRate < rate && rate < 0.4;
    };
    await until("the fleet is idle", hasLeveled, timeoutMs);
    return this.#idleRate;
  }

  /** Runs the command as its own process on h1, which is not the host of the guests. */
  cli(line: string, runs = 1): Promise<Timing> {
    return this.#time("fleet", runs, () => cpuOf(this.site.signer.libvirtd, launcher, ...line.split(" ")));
  }

  plain(script: string, runs = 1): Promise<Timing> {
    return this.#time("plain", runs, () => cpuOf(this.#plain, "sh", "-ec", script));
  }

  /** A job is timed until it is done, and an operation until its guest has the requested state. */
  api(request: ApiRequest, runs = 1): Promise<Timing> {
    const { signer } = this.site;
    const agent = this.site.agent();
    return this.#time("fleet", runs, async () => {
      if ("job" in request) {
        const token = readFileSync(policyTokenPath(signer.stateDir), "utf8");
        const { id } = await agent.jobs.submit({ command: request.job, policy_token: token });
        const ended = () => agent.jobs.get(id).then((job) => !isUnderWay(job) && job);
        const { error } = await until("the job ends", ended, timeoutMs, 100);
        if (error !== null) throw new Error(error.message);
      } else if ("operation" in request) {
        await agent.operate({ command: request.operation, operator: "bench", strict: true });
        await until("the guest has the requested state", () => this.#guestsAreSteady(), timeoutMs, 100);
      } else {
        const { path, ...body } = request;
        await textRequest({ socketPath: signer.socketPath, deadlineMs: timeoutMs, ...body }, path);
      }
      return 0;
    });
  }

  async untilSteady(): Promise<void> {
    const isSteady = async () => (await this.#guestsAreSteady()) && !(await this.site.jobs()).some(isUnderWay);
    await until("every guest has its state, and no job runs", isSteady, timeoutMs, 250, () =>
      this.site.fleet.keepLogs(),
    );
  }

  async untilVerified(): Promise<void> {
    const areVerified = async () =>
      (await this.site.agent().backupList({})).items.every(({ state }) => state === "verified");
    await until("the backups are verified", areVerified, timeoutMs, 500);
    await this.untilSteady();
  }

  async #guestsAreSteady(): Promise<boolean> {
    const { items } = await this.site.agent().list("guests");
    const promised = items.filter((guest) => guest.promised !== null);
    return promised.every(({ stopped, owner, state }) =>
      stopped === undefined ? state === "running" : owner === null,
    );
  }

  /** @param work returns the CPU seconds of its client, which the hosts do not account for */
  async #time(hosts: "fleet" | "plain", runs: number, work: () => Promise<number>): Promise<Timing> {
    const [cpu, idleRate] = [this.#cpu[hosts], hosts === "fleet" ? this.#idleRate : 0];
    const [startMs, before] = [performance.now(), cpu.seconds];
    let clientSeconds = 0;
    for (let run = 0; run < runs; run += 1) clientSeconds += await work();
    const wallSeconds = (performance.now() - startMs) / 1_000;
    // The hosts continue after a change, for example to evaluate its policy or to verify its backup.
    if (runs === 1)
      await until("the hosts are idle", async () => (await this.#rateOf(cpu, 250)) < idleRate + 0.15, timeoutMs);
    const hostSeconds = cpu.seconds - before - (idleRate * (performance.now() - startMs)) / 1_000;
    return { wallSeconds: wallSeconds / runs, cpuSeconds: (clientSeconds + Math.max(0, hostSeconds)) / runs };
  }

  /** Returns the cores that are used during a window of this length. */
  async #rateOf(cpu: HostCpu, windowMs: number): Promise<number> {
    const [startMs, before] = [performance.now(), cpu.seconds];
    await this.site.fleet.pass(windowMs);
    return (1_000 * (cpu.seconds - before)) / (performance.now() - startMs);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#resources.disposeAsync();
  }
}

async function cpuOf(host: PrivateLibvirtd, program: string, ...words: readonly string[]): Promise<number> {
  const [command, ...args] = host.inside(program, ...words);
  return (await measure({ command, args })).cpuSeconds;
}
