/**
 * Separate cgroups for each private host, so that the containers of two hosts never collide. They are children of the
 * caller's cgroups, whose limits still apply. libvirt's lxc driver cannot start a container without cgroups.
 */
import { existsSync, mkdirSync, readdirSync, readFileSync, rmdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";

const root = "/sys/fs/cgroup";
let createdCount = 0;

export interface ContainerCgroups {
  readonly controllers: readonly string[];
  readonly folders: readonly string[];
  /** Waits for the last process. Frozen ones are thawed, because otherwise neither they nor their host would exit. */
  remove(): Promise<void>;
}

/** Creates the cgroups of one private host. Needs root and cgroup v1. */
export function makeContainerCgroups(): ContainerCgroups {
  if (!existsSync(join(root, "freezer")))
    throw new Error(`private hosts with containers need cgroup v1, and ${root}/freezer is not there`);
  const own = readFileSync("/proc/self/cgroup", "utf8").trim().split("\n");
  const lines = own.map((line) => line.split(":")).filter(([, names]) => names !== "" && !names?.startsWith("name="));
  createdCount += 1;
  const folders = lines.map(([, names = "", path = ""]) => {
    const parent = join(root, names, path);
    const folder = join(parent, `berth-${process.pid}-${createdCount}`);
    mkdirSync(folder);
    // A cpuset without CPUs and memory nodes accepts no processes.
    for (const file of names === "cpuset" ? ["cpuset.cpus", "cpuset.mems"] : [])
      writeFileSync(join(folder, file), readFileSync(join(parent, file)));
    return folder;
  });
  const thaw = () => {
    for (const folder of folders) thawBelow(folder);
  };
  return {
    controllers: lines.map(([, names = ""]) => names),
    folders,
    remove: async () => {
      for (const folder of folders) {
        while (!tryRemove(folder)) {
          thaw();
          await delay(20);
        }
      }
    },
  };
}

function thawBelow(folder: string): void {
  const file = join(folder, "freezer.state");
  if (existsSync(file)) writeFileSync(file, "THAWED");
  for (const inner of subdirectories(folder)) thawBelow(inner);
}

function tryRemove(folder: string): boolean {
  if (!subdirectories(folder).every((inner) => tryRemove(inner))) return false;
  try {
    rmdirSync(folder);
    return true;
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === "ENOENT";
  }
}

function subdirectories(folder: string): readonly string[] {
  if (!existsSync(folder)) return [];
  return readdirSync(folder, { withFileTypes: true }).flatMap((entry) =>
    entry.isDirectory() ? [join(folder, entry.name)] : [],
  );
}
