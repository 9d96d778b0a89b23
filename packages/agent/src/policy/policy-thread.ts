import { getPriority, setPriority } from "node:os";
import { parentPort, workerData } from "node:worker_threads";
import { diskHost, riskyMountOf } from "@berth/storage";
import { beforeEachPath } from "./path-stamps.ts";
import { evaluateFiles } from "./policy-evaluation.ts";
import { WatchedWorld } from "./policy-memo.ts";
import { createPolicyWorld } from "./policy-world.ts";
import { withYaml } from "./policy-yaml.ts";
import type { ProbeRequest, WorkerRequest, WorkerResponse } from "./worker-evaluation.ts";

// On Linux this lowers only this thread's priority, so that lease renewal comes first when CPU is scarce.
setPriority(Math.min(19, getPriority() + 10));

/** How long a mount that has responded is used without another probe. */
const trustMs = 1_000;
const host = diskHost();
const trustedUntilMs = new Map<string, number>();

/** Waits for the main thread to probe the mount. A thread can be terminated here, but not while blocked on a mount. */
function awaitProbe(path: string): void {
  const mount = riskyMountOf(path, host);
  if (mount === undefined || performance.now() < (trustedUntilMs.get(mount) ?? 0)) return;
  const request: ProbeRequest = { path, responds: new Int32Array(new SharedArrayBuffer(4)) };
  parentPort?.postMessage(request);
  Atomics.wait(request.responds, 0, 0);
  trustedUntilMs.set(mount, performance.now() + trustMs);
}

const { init, facts }: WorkerRequest = workerData;
const watched = new WatchedWorld(createPolicyWorld());
const world = beforeEachPath(watched.world, awaitProbe);
const load = await withYaml(() => evaluateFiles(init, facts, world));
// Only plain maps can be sent between threads.
const response: WorkerResponse = {
  load: { ...load, variables: new Map(load.variables) },
  inputs: watched.inputs,
};
parentPort?.postMessage(response);
