/** Confines one private host to a share of the CPU or of memory while a fault lasts. The groups are children of the caller's, whose limits still hold. */
import { mkdirSync, readdirSync, readFileSync, readlinkSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { makeContainerCgroups } from "../support/container-cgroups.ts";
import type { FleetHost } from "../support/fleet/fleet-host.ts";

/** `CPUWeight` of the units in `deploy/systemd`, in the scale of `cpu.shares`. */
const shares = { agent: 51_200, "dead-man": 102_400, others: 1_024 };

export interface Confinement {
  read(file: string): string;
  /** Returns the host's processes to the caller's group. */
  end(): Promise<void>;
}

/** Processes that start in the host from now on inherit the group, unless the test starts them. */
export function confine(
  host: FleetHost,
  controller: "cpu" | "memory",
  settings: Readonly<Record<string, number>>,
): Confinement {
  const cgroups = makeContainerCgroups();
  const group = cgroups.folders.find((_, index) => cgroups.controllers[index]?.split(",").includes(controller));
  if (group === undefined) throw new Error(`cgroup v1 has no ${controller} controller here`);
  for (const [file, value] of Object.entries(settings)) writeFileSync(join(group, file), String(value));
  for (const [name, share] of Object.entries(shares)) {
    mkdirSync(join(group, name));
    if (controller === "cpu") writeFileSync(join(group, name, "cpu.shares"), String(share));
  }
  for (const pid of processesOf(host)) {
    const daemon = (["agent", "dead-man"] as const).find((each) => host.daemon(each).pid === Number(pid));
    move(pid, join(group, daemon ?? "others"));
  }
  const members = () =>
    Object.keys(shares).flatMap((name) => readFileSync(join(group, name, "cgroup.procs"), "utf8").match(/\d+/g) ?? []);
  return {
    read: (file) => readFileSync(join(group, file), "utf8"),
    end: async () => {
      // A process may fork while the others are moved.
      for (let round = 0; round < 10; round += 1) for (const pid of members()) move(pid, dirname(group));
      await cgroups.remove();
    },
  };
}

function processesOf(host: FleetHost): string[] {
  const namespace = readlinkSync(`/proc/${host.libvirtd.pid}/ns/pid`);
  const isInside = (pid: string) => unlessGone(() => readlinkSync(`/proc/${pid}/ns/pid`)) === namespace;
  return readdirSync("/proc").filter((name) => /^\d+$/.test(name) && isInside(name));
}

function move(pid: string, group: string): void {
  unlessGone(() => writeFileSync(join(group, "cgroup.procs"), pid));
}

/** Processes of other namespaces may also be closed to the caller. */
function unlessGone<T>(work: () => T): T | undefined {
  try {
    return work();
  } catch (error) {
    if (["ENOENT", "ESRCH", "EACCES"].includes((error as NodeJS.ErrnoException).code ?? "")) return undefined;
    throw error;
  }
}
