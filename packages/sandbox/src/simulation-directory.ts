/** Other commands find a simulation by a marker file. Only an empty directory or an earlier simulation's is used. */
import { lstatSync, mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir, userInfo } from "node:os";
import { basename, dirname, join, resolve } from "node:path";
import { isAlive, processAt } from "@berth/drivers/libvirt/guest-process";
import { readUtf8 } from "@berth/runtime/state/read-file";
import { SandboxError } from "./sandbox-error.ts";

/** Stored content of the marker file: the simulation's process, control socket and run directory. */
export interface SimulationMarker {
  readonly pid: number;
  readonly startTicks: number;
  readonly controlSocket: string;
  readonly runFolder: string;
}

const markerName = "simulation.json";
const runPrefix = "berth-sim-";
const sharedMemory = "/dev/shm";

/** Returns the named directory, or a per-user default so that separate terminals find the same simulation. */
export function simulationDirectory(named: string | undefined): string {
  return named === undefined ? join(tmpdir(), `berth-sim-${userInfo().uid}`) : resolve(named);
}

/** Removes the leftovers of an earlier simulation. @throws SandboxError SIMULATION_RUNS, SIMULATION_FAILED */
export function takeDirectory(directory: string): { readonly runFolder: string; readonly controlSocket: string } {
  const before = readMarker(directory);
  if (before !== undefined && runs(before)) {
    throw new SandboxError(
      "SIMULATION_RUNS",
      `a simulation is already running in ${directory} (process ${before.pid})`,
      {
        remedy: "`berth sim down` ends it; `--dir` starts another one beside it.",
      },
    );
  }
  if (before !== undefined) {
    if (isRunDirectory(before.runFolder, directory)) rmSync(before.runFolder, { recursive: true, force: true });
    rmSync(directory, { recursive: true, force: true });
  }
  makeOwnDirectory(directory);
  const runDirectory = mkdtempSync(join(memoryDirectory(directory), runPrefix));
  const controlSocket = join(runDirectory, "control.sock");
  const self = processAt(process.pid);
  const marker: SimulationMarker = {
    pid: process.pid,
    startTicks: self?.startTicks ?? 0,
    controlSocket,
    runFolder: runDirectory,
  };
  writeFileSync(join(directory, markerName), `${JSON.stringify(marker, undefined, 2)}\n`, { mode: 0o600 });
  return { runFolder: runDirectory, controlSocket };
}

/** @throws SandboxError SIMULATION_ABSENT */
export function runningSimulation(directory: string): SimulationMarker {
  const marker = readMarker(directory);
  if (marker !== undefined && runs(marker)) return marker;
  throw new SandboxError("SIMULATION_ABSENT", `no simulation is running in ${directory}`, {
    remedy: "Start one with `berth sim up`.",
  });
}

/** The marker's simulation may have ended. A directory that another user could have written to is ignored. */
export function readMarker(directory: string): SimulationMarker | undefined {
  try {
    if (!isOwn(directory)) return undefined;
    return JSON.parse(readUtf8(join(directory, markerName), "state")) as SimulationMarker;
  } catch {
    return undefined;
  }
}

function runs({ pid, startTicks }: SimulationMarker): boolean {
  return isAlive({ pid, startTicks });
}

/** Checks the permissions, because another user could have created the directory under /tmp. */
function makeOwnDirectory(directory: string): void {
  mkdirSync(directory, { recursive: true, mode: 0o700 });
  if (!isOwn(directory)) {
    throw new SandboxError("SIMULATION_FAILED", `${directory} is not a directory that only you can write to`, {
      remedy: "Specify another one with --dir.",
    });
  }
  if (readdirSync(directory).length > 0) {
    throw new SandboxError("SIMULATION_FAILED", `${directory} is not empty, and was not created by a simulation`, {
      remedy: "Specify an empty or new directory with --dir.",
    });
  }
}

function isOwn(directory: string): boolean {
  const status = lstatSync(directory);
  return status.isDirectory() && status.uid === userInfo().uid && (status.mode & 0o022) === 0;
}

/** A path from a marker is removed only if it passes this check. */
function isRunDirectory(path: string, directory: string): boolean {
  return basename(path).startsWith(runPrefix) && [sharedMemory, directory].includes(dirname(path));
}

/** Prefers /dev/shm, a tmpfs, because heavy I/O can delay a run directory on disk. */
function memoryDirectory(directory: string): string {
  try {
    const status = lstatSync(sharedMemory);
    if (status.isDirectory() && (status.mode & 0o002) !== 0) return sharedMemory;
  } catch {
    // /dev/shm does not exist.
  }
  return directory;
}
