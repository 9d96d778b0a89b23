import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { type Profile, profiles } from "@berth/claims";
import type { Installation } from "../lab/hypervisor.ts";
import { Lab } from "../lab/lab.ts";
import { LabFleet, witness } from "../lab/lab-fleet.ts";
import type { Machine, MachineOptions } from "../lab/machine.ts";
import { commonConfig, type Testbed, type TestbedOptions } from "./testbed.ts";
import { guestDirectory, type Host, WritingGuest } from "./writing-guest.ts";

export interface LabStorage {
  /** The guest's `<disk>`, of at least 8 MiB. */
  readonly disk: string;
  /** The `<disk>` of a host's pinned guest. @default that guest is idle */
  readonly pinnedDisk?: (host: Host) => string;
  /** Additional lines for each host's `config.yaml`. */
  readonly config?: readonly string[];
  /** Additional lines for the agent's unit. */
  readonly dropIn?: string;
  /** Reattaches the storage after a boot. */
  attach(host: Machine): Promise<unknown>;
  cutPath(host: Host): Promise<void>;
  read(owner: Machine): Promise<Buffer>;
  /** Whether the storage is ready for the next fault. @default always true */
  isWhole?(): Promise<boolean>;
}

/** When this is called, Berth is installed on the hosts as `/usr/bin/berth`, but is not running yet. */
export type LabStorageSetUp = (
  lab: Lab,
  hosts: readonly [Machine, Machine],
  berth: Installation,
) => Promise<LabStorage>;

/** `ddOptions` may be, for example, `iflag=direct` or `skip=1` (in MiB). */
export async function readSectors(machine: Machine, path: string, ddOptions = ""): Promise<Buffer> {
  const copy = join(machine.directory, "sectors");
  await machine.run(`dd if=${path} of=${copy} bs=1M count=4 ${ddOptions}`);
  return readFileSync(copy);
}

export async function startLabTestbed(
  setUp: LabStorageSetUp,
  {
    profile = profiles["lan-guarded"],
    ...options
  }: TestbedOptions & MachineOptions & { readonly profile?: Profile } = {},
): Promise<Testbed> {
  await using stack = new AsyncDisposableStack();
  const lab = stack.use(await Lab.start());
  const fleet = stack.use(new LabFleet(lab));
  const guest = stack.use(new WritingGuest(join(lab.directory, "guest"), "qemu"));
  const [h1, h2] = await Promise.all([lab.boot("h1", options), lab.boot("h2", options), fleet.create(profile)]);
  const machines = { h1, h2 };
  await Promise.all([fleet.startLibvirt(h1), fleet.startLibvirt(h2)]);
  const storage = await setUp(lab, [h1, h2], fleet.berth);
  const config = [...commonConfig, ...(storage.config ?? [])];
  const policy = guest.policy(storage.disk, options.hasPins ? (host) => storage.pinnedDisk?.(host) : undefined);
  const startBerth = async (host: Host) => {
    await machines[host].run(`ln -s ${guest.directoryOf(host)} ${guestDirectory}`);
    await fleet.startBerth(machines[host], { policy, config, dropIn: storage.dropIn });
  };
  await Promise.all([startBerth("h1"), startBerth("h2")]);

  const resources = stack.move();
  return {
    guest,
    profile,
    ...(options.hasPins && { pinned: storage.pinnedDisk ? "writes" : "idles" }),
    command: fleet.berth.command,
    socketOf: (host) => fleet.socketOf(host),
    sh: (host, script) => machines[host].run(script, { timeoutMs: 300_000 }),
    async powerCut(host) {
      const atMs = performance.now();
      await machines[host].powerCut();
      return atMs;
    },
    async powerOn(host) {
      await machines[host].boot();
      await Promise.all([storage.attach(machines[host]), fleet.startLibvirt(machines[host])]);
      await startBerth(host);
    },
    async isolate(host) {
      await lab.cut(host, witness);
      await lab.cut("h1", "h2");
    },
    cutStorage: (host) => storage.cutPath(host),
    heal: () => lab.heal(),
    readDisk: (owner) => storage.read(machines[owner]),
    isStorageWhole: async () => (await storage.isWhole?.()) ?? true,
    logs: () => logsOf(lab, [h1, h2]),
    [Symbol.asyncDispose]: () => resources.disposeAsync(),
  };
}

function logsOf(lab: Lab, hosts: readonly Machine[]): Record<string, string> {
  const files = [
    ...hosts.flatMap(({ name }) => ["agent", "dead-man", "libvirtd"].map((daemon) => `${name}/${daemon}.log`)),
    `${witness}/agent.log`,
  ].filter((file) => existsSync(join(lab.directory, file)));
  return Object.fromEntries([
    ...files.map((file) => [file, readFileSync(join(lab.directory, file), "utf8")]),
    ...hosts.map(({ name, console }) => [`${name}/console`, console]),
  ]);
}
