/**
 * A set-up file that measures the CPU time of a test file and of all its processes. It samples /proc, because the
 * kernel does not charge a killed host's time to its parent. It does so on a thread, because tests block theirs.
 */
import { once } from "node:events";
import { readdirSync, readFileSync } from "node:fs";
import { parentPort, Worker } from "node:worker_threads";

declare module "vitest" {
  interface TaskMeta {
    cpuSeconds?: number;
  }
}

const ticksPerSecond = 100;

function readProcess(pid: string) {
  try {
    const stat = readFileSync(`/proc/${pid}/stat`, "utf8");
    const fields = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
    // These are utime, stime, cutime and cstime in proc(5).
    return [{ pid, parent: fields[1], ticks: fields.slice(11, 15).reduce((sum, field) => sum + Number(field), 0) }];
  } catch {
    // The process has ended.
    return [];
  }
}

function ticksOfTree(): number {
  const all = readdirSync("/proc").filter(Number).flatMap(readProcess);
  const tree = all.filter(({ pid }) => Number(pid) === process.pid);
  for (const { pid } of tree) tree.push(...all.filter(({ parent }) => parent === pid));
  return tree.reduce((sum, { ticks }) => sum + ticks, 0);
}

if (parentPort === null) {
  const { afterAll } = await import("vitest");
  const thread = new Worker(import.meta.filename, { execArgv: [] });
  thread.unref();
  // biome-ignore lint/correctness/noEmptyPattern: Vitest requires a pattern as the first parameter.
  afterAll(async ({}, file) => {
    thread.postMessage("report");
    [file.meta.cpuSeconds] = await once(thread, "message");
    await thread.terminate();
  });
} else {
  let [total, last] = [0, ticksOfTree()];
  const sample = () => {
    const now = ticksOfTree();
    [total, last] = [total + Math.max(0, now - last), now];
    return Math.round(total / ticksPerSecond);
  };
  setInterval(sample, 1_000);
  parentPort.on("message", () => parentPort?.postMessage(sample()));
}
