/**
 * Cleans up after a simulation, however it ends. The guardian is a separate process that learns of each of the
 * simulation's processes and directories through a pipe. The kernel closes the pipe when the simulation exits, even
 * after kill -9. The guardian then kills and removes what is left, and exits.
 */
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { rmSync } from "node:fs";
import { createInterface } from "node:readline";
import { isAlive, killProcess, processAt } from "@berth/drivers/libvirt/guest-process";

/** One line sent through the pipe. The start time guards against pid reuse. */
type GuardedResource =
  | { readonly kind: "process"; readonly pid: number; readonly startTicks: number }
  | { readonly kind: "folder"; readonly path: string };

export class Guardian {
  readonly #process: ChildProcess;

  constructor(launcher: string) {
    // In its own session, the guardian survives the closing of the simulation's terminal.
    this.#process = spawn(launcher, ["sim", "guard"], {
      stdio: ["pipe", "ignore", "ignore"],
      detached: true,
    });
    // A user may have killed the guardian. The simulation still stops its own processes in that case.
    this.#process.stdin?.on("error", () => {});
    this.#process.on("error", () => {});
  }

  get pid(): number | undefined {
    return this.#process.pid;
  }

  watchProcess(pid: number): void {
    const identity = processAt(pid);
    if (identity !== undefined) this.#send({ kind: "process", ...identity });
  }

  watchDirectory(path: string): void {
    this.#send({ kind: "folder", path });
  }

  /** Makes the guardian clean up, and waits for it to exit. */
  async close(): Promise<void> {
    this.#process.stdin?.end();
    if (this.#process.exitCode === null && this.#process.signalCode === null) await once(this.#process, "exit");
  }

  #send(resource: GuardedResource): void {
    this.#process.stdin?.write(`${JSON.stringify(resource)}\n`);
  }
}

export async function runGuardian(pipe: NodeJS.ReadableStream): Promise<void> {
  const resources: GuardedResource[] = [];
  for await (const line of createInterface({ input: pipe })) resources.push(JSON.parse(line) as GuardedResource);
  const processes = resources.filter((resource) => resource.kind === "process");
  for (const { pid, startTicks } of processes) killProcess({ pid, startTicks });
  // Wait for the processes to exit, because they could otherwise recreate the removed files.
  while (processes.some(({ pid, startTicks }) => isAlive({ pid, startTicks })))
    await new Promise((resolve) => setTimeout(resolve, 10));
  for (const resource of resources)
    if (resource.kind === "folder") rmSync(resource.path, { recursive: true, force: true });
}
