/** The cgroups that limit a host during a fault are children of the caller's, whose limits still apply. */

import { mkdirSync, readdirSync, readFileSync, readlinkSync, writeFileSync } from "node:fs";
import { writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import { readOrUndefined } from "@berth/runtime/state/read-text";
import { makeContainerCgroups } from "../support/container-cgroups.ts";
import type { FleetHost } from "../support/fleet/fleet-host.ts";

/** `CPUWeight` of the units in `deploy/systemd`, converted to the scale of `cpu.shares`. */
const shares = { agent: 51_200, "dead-man": 102_400, others: 1_024 };
/** `OOMScoreAdjust` of the units in `deploy/systemd` plus 1000, because a container may only raise the score. */
const oomScores = { agent: 100, "dead-man": 0, others: 1_000 };

export interface Confinement {
  read(file: string): string;
  end(): Promise<void>;
}

/** Future children of the host's processes inherit the cgroup, but processes that the test starts do not. */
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
    // The watchdog device's feeder has a real-time unit with protected memory, which these faults do not reach.
    if (readOrUndefined(`/proc/${pid}/comm`)?.startsWith("feed-watchdog")) continue;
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
      // Repeat, because a process may fork while others are being moved.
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

/** Asynchronous, because each move blocks in the kernel and would delay the faults of other fleets. */
function move(pid: string, group: string): Promise<void> {
  return writeUnlessGone(join(group, "cgroup.procs"), pid);
}

function writeUnlessGone(path: string, text: string): Promise<void> {
  return writeFile(path, text).catch(ignoreGone);
}

/** Ignores errors for processes that have exited, and for inaccessible processes in other namespaces. */
function ignoreGone(error: unknown): undefined {
  if (!["ENOENT", "ESRCH", "EACCES"].includes((error as NodeJS.ErrnoException).code ?? "")) throw error;
  return undefined;
}
