/** Machines with their own kernels, on a bridge in an isolated network namespace. Several labs can run concurrently. */
import { chmodSync, existsSync, mkdtempSync, readdirSync, rmSync, statSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { between, Fabric } from "../../support/fleet/fabric.ts";
import { addressOf, type HostName, hostNumbers, Machine, type MachineOptions } from "./machine.ts";
import { labPackages } from "./packages.ts";

const prefix = `${labPackages}-lab-`;

export class Lab implements AsyncDisposable {
  /** A directory that every machine can write to, at the same path. */
  readonly directory: string;
  readonly fabric: Fabric;
  /** Whether the directory stays after the test, for its logs. */
  keepsDirectory = false;
  readonly #machines = new Map<HostName, Machine>();

  private constructor(fabric: Fabric) {
    this.fabric = fabric;
    this.directory = mkdtempSync(prefix);
    // Make the directory accessible to QEMU, which does not run as root.
    chmodSync(this.directory, 0o755);
    const names = Object.keys(hostNumbers) as HostName[];
    const lines = ["127.0.0.1 localhost", ...names.map((name) => `${addressOf(name)} ${name}`)];
    writeFileSync(join(this.directory, "hosts"), `${lines.join("\n")}\n`);
  }

  static async start(): Promise<Lab> {
    if (!existsSync(labPackages)) throw new Error("The lab's packages are missing: run npm run test:setup -- storage");
    removeAbandoned();
    return new Lab(await Fabric.start("10.78.0.100"));
  }

  /** Boots a machine. After a power cut it boots with its previous disks. */
  async boot(name: HostName, options: MachineOptions = {}): Promise<Machine> {
    const machine = this.#machines.get(name) ?? new Machine(name, this.directory, this.fabric, options);
    this.#machines.set(name, machine);
    await machine.boot();
    return machine;
  }

  /** Silently drops all frames between two machines, or only those of one TCP or UDP port. Earlier cuts remain. */
  cut(one: HostName, other: HostName, port?: number): Promise<void> {
    const cuts = between([one], [other]).map((cut) => (port === undefined ? cut : { ...cut, port }));
    return this.fabric.cut([...this.fabric.cuts, ...cuts]);
  }

  heal(): Promise<void> {
    return this.fabric.cut([]);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all([...this.#machines.values()].map((machine) => machine.powerCut()));
    await this.fabric.close();
    if (!this.keepsDirectory) rmSync(this.directory, { recursive: true, force: true });
  }
}

/** Removes lab directories older than a day. A killed test takes its machines down but leaves their disks. */
function removeAbandoned(): void {
  for (const name of readdirSync(dirname(prefix))) {
    const path = join(dirname(prefix), name);
    const changedMs = statSync(path, { throwIfNoEntry: false })?.mtimeMs ?? Date.now();
    if (path.startsWith(prefix) && Date.now() - changedMs > 86_400_000) rmSync(path, { recursive: true, force: true });
  }
}
