/** Confines one private host to a share of the CPU or of memory while a fault lasts. The groups are children of the caller's, whose limits still hold. */
import { mkdirSync, readdirSync, readFileSync, readlinkSync, writeFileSync } from "node:fs";
import { writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import { makeContainerCgroups } from "../support/container-cgroups.ts";
import type { FleetHost } from "../support/fleet/fleet-host.ts";

/** `CPUWeight` of the units in `deploy/systemd`, in the scale of `cpu.shares`. */
const shares = { agent: 51_200, "dead-man": 102_400, others: 1_024 };
/** Their `OOMScoreAdjust` plus 1000: a container may raise the score but not lower it. */
const oomScores = { agent: 100, "dead-man": 0, others: 1_000 };

export interface Confinement {
  read(file: string): string;
  /** Returns the host's processes to the caller's group. */
  end(): Promise<void>;
}

/** Processes that start in the host from now on inherit the group, unless the test starts them. */
export async function confine(
  host: FleetHost,
  controller: "cpu" | "memory",
  settings: Readonly<Record<string, number>>,
): Promise<Confinement> {
  const cgroups = makeContainerCgroups();
  const group = cgroups.folders.find((_, index) => cgroups.controllers[index]?.split(",").includes(controller));
  if (group === undefined) throw new Error(`cgroup v1 has no ${controller} controller here`);
  for (const [name, share] of Object.entries(shares)) {
    mkdirSync(join(group, name));
    if (controller === "cpu") writeFileSync(join(group, name, "cpu.shares"), String(share));
  }
  for (const pid of processesOf(host)) {
    const daemon = (["agent", "dead-man"] as const).find((each) => host.runningDaemon(each)?.pid === Number(pid));
    await writeUnlessGone(`/proc/${pid}/oom_score_adj`, String(oomScores[daemon ?? "others"]));
    await move(pid, join(group, daemon ?? "others"));
  }
  for (const [file, value] of Object.entries(settings)) writeFileSync(join(group, file), String(value));
  const members = () =>
    Object.keys(shares).flatMap((name) => readFileSync(join(group, name, "cgroup.procs"), "utf8").match(/\d+/g) ?? []);
  return {
    read: (file) => readFileSync(join(group, file), "utf8"),
    end: async () => {
      // A process may fork while the others are moved.
      for (let round = 0; round < 10; round += 1) for (const pid of members()) await move(pid, dirname(group));
      await cgroups.remove();
    },
  };
}

function processesOf(host: FleetHost): string[] {
  const namespace = readlinkSync(`/proc/${host.libvirtd.pid}/ns/pid`);
  return readdirSync("/proc").filter((name) => /^\d+$/.test(name) && namespaceOf(name) === namespace);
}

function namespaceOf(pid: string): string | undefined {
  try {
    return readlinkSync(`/proc/${pid}/ns/pid`);
  } catch (error) {
    return ignoreGone(error);
  }
}

/** Asynchronous, because each move waits in the kernel, and the other fleets' faults have to keep their times. */
function move(pid: string, group: string): Promise<void> {
  return writeUnlessGone(join(group, "cgroup.procs"), pid);
}

function writeUnlessGone(path: string, text: string): Promise<void> {
  return writeFile(path, text).catch(ignoreGone);
}

/** Processes of other namespaces may also be closed to the caller. */
function ignoreGone(error: unknown): undefined {
  if (!["ENOENT", "ESRCH", "EACCES"].includes((error as NodeJS.ErrnoException).code ?? "")) throw error;
  return undefined;
}
