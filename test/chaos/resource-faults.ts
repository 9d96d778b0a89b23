/** Faults that make a host slow without stopping or partitioning it. None of them excuses a pause. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, symlinkSync } from "node:fs";
import type { FleetHost } from "../support/fleet/fleet-host.ts";
import { type Durations, type Fault, type FaultContext, type Undo, undoable } from "./fault.ts";
import { confine } from "./host-cgroups.ts";
import { setDiskDelay } from "./slow-disk.ts";

/** Every host's policy checks for a file below this mount point. */
const policyMount = "/run/nas";
const mib = 1 << 20;

/** Creates a FUSE mount without a server. Every request to it blocks until the FUSE descriptor is closed. */
const hungMount = `mkdir -p "$1" && exec 3<>/dev/fuse && mount -inc -t fuse -o fd=3,rootmode=40000,user_id=0,group_id=0,allow_other hung "$1" || exit 1
echo; cat > /dev/null 3>&-; exec 3>&-; umount -incl "$1"`;

const busyLoops =
  'echo; read go; for n in 1 2 3 4 5 6; do (while :; do :; done) & loops="$loops $!"; done; read end; kill $loops; wait';

/** Enough for all guests on one host. With less, the OOM killer would strike regardless of what Berth does. */
const memoryLimitMib = 512;

/** Reads a sparse file in a loop, so that the cgroup stays at its limit and every allocation has to reclaim memory. */
const memoryHog = `const fs = require("node:fs");
const file = fs.openSync("/var/lib/libvirt/hog", "w+");
fs.unlinkSync("/var/lib/libvirt/hog");
fs.ftruncateSync(file, 2 ** 30);
let at = 0;
process.stdin.once("data", () => {
  const held = Buffer.alloc(${96 * mib}, 1);
  const read = () => fs.readSync(file, held, 0, ${8 * mib}, (at++ % 128) * ${8 * mib});
  while (at < ${(memoryLimitMib - 96) / 8}) read();
  setInterval(read, 50);
}).on("end", () => process.exit());
console.log();`;

export function preparePolicyMount(host: FleetHost): void {
  symlinkSync(`${policyMount}/mounted`, host.disk("/etc/berth/class-store"));
}

/** Returns the paths that resource faults need and this machine lacks. The affected faults are never chosen. */
export function missingForResourceFaults(): string[] {
  return ["/dev/fuse", "/sys/fs/cgroup/cpu", "/sys/fs/cgroup/memory"].filter((path) => !existsSync(path));
}

export function resourceFaults({ long }: Durations): readonly Fault[] {
  const lasts = [long, 2 * long] as const;
  const weightWith = (path: string) => (missingForResourceFaults().includes(path) ? 0 : 3);
  return [
    {
      name: "slow state disk",
      weight: 4,
      touches: "state disk",
      lasts,
      begin: async ({ host, choice, note }) => {
        const delayMs = choice.of([40, 500, 2_000, 2 * long]);
        setDiskDelay(host, delayMs);
        note(`each sync takes ${delayMs} ms longer`);
      },
      end: async ({ host }) => setDiskDelay(host, 0),
    },
    undoable(
      { name: "mount of the policy hangs", weight: weightWith("/dev/fuse"), touches: "mount", lasts },
      (context) => hangMount(context, policyMount),
    ),
    undoable(
      { name: "mount of the disks hangs", weight: weightWith("/dev/fuse"), touches: "mount", lasts },
      (context) => hangMount(context, context.fleet.storage),
    ),
    undoable(
      { name: "CPU pressure", weight: weightWith("/sys/fs/cgroup/cpu"), touches: "load", lasts },
      applyCpuPressure,
    ),
    undoable(
      { name: "memory pressure", weight: weightWith("/sys/fs/cgroup/memory"), touches: "load", lasts },
      applyMemoryPressure,
    ),
  ];
}

/** Covers `path` with a hung mount. Open files stay usable, so guests keep running, but every path lookup blocks. */
async function hangMount({ host }: FaultContext, path: string): Promise<Undo> {
  return (await startInside(host, "sh", "-c", hungMount, "sh", path)).stop;
}

/** Limits the whole host to a third of a core, for which six busy loops also compete. */
async function applyCpuPressure({ host, note }: FaultContext): Promise<Undo> {
  const loops = await startInside(host, "sh", "-c", busyLoops);
  const group = await confine(host, "cpu", {
    "cpu.shares": 10_240,
    "cpu.cfs_period_us": 30_000,
    "cpu.cfs_quota_us": 10_000,
  });
  // Start the loops only after they are confined, so that they take no CPU time from other hosts.
  loops.input.write("\n");
  return async () => {
    note(`${host.name} was throttled ${/nr_throttled (\d+)/.exec(group.read("cpu.stat"))?.[1]} times`);
    await loops.stop();
    await group.end();
  };
}

/** The limit applies only to memory that the host allocates from now on. */
async function applyMemoryPressure({ host, note }: FaultContext): Promise<Undo> {
  const hog = await startInside(host, process.execPath, "-e", memoryHog);
  const group = await confine(host, "memory", { "memory.limit_in_bytes": memoryLimitMib * mib });
  hog.input.write("\n");
  return async () => {
    note(`${host.name} hit its memory limit ${group.read("memory.failcnt").trim()} times`);
    await hog.stop();
    await group.end();
  };
}

/** Starts a command that prints a line when it is ready and exits when its stdin closes. */
async function startInside(host: FleetHost, command: string, ...args: readonly string[]) {
  const [file, ...rest] = host.libvirtd.inside(command, ...args);
  const child = spawn(file, rest, { stdio: ["pipe", "pipe", "inherit"] });
  const ended = once(child, "exit");
  const isReady = await Promise.race([once(child.stdout, "data").then(() => true), ended.then(() => false)]);
  if (!isReady) throw new Error(`${command} ended with status ${child.exitCode} on ${host.name}`);
  // The OOM killer may have killed the child.
  child.stdin.on("error", () => {});
  const stop = async () => {
    child.stdin.end();
    await ended;
  };
  return { input: child.stdin, stop };
}
