/** The part of `worker-evaluation.ts` that runs in the policy thread. */
import { parentPort } from "node:worker_threads";
import { type DiskHost, diskHost, riskyMountOf } from "@berth/storage";
import { beforeEachPath } from "./path-stamps.ts";
import { evaluateFiles } from "./policy-evaluation.ts";
import { WatchedWorld } from "./policy-memo.ts";
import { createPolicyWorld } from "./policy-world.ts";
import { withYaml } from "./policy-yaml.ts";
import type { ProbeRequest, WorkerRequest, WorkerResponse } from "./worker-evaluation.ts";

/** How long a mount that has responded is used without another probe. */
const trustMs = 1_000;

/** Waits for the main thread to probe the mount. A thread can be terminated here, but not while blocked on a mount. */
function awaitProbe(path: string, host: DiskHost, trustedUntilMs: Map<string, number>): void {
  const mount = riskyMountOf(path, host);
  if (mount === undefined || performance.now() < (trustedUntilMs.get(mount) ?? 0)) return;
  const request: ProbeRequest = { path, responds: new Int32Array(new SharedArrayBuffer(4)) };
  parentPort?.postMessage(request);
  Atomics.wait(request.responds, 0, 0);
  trustedUntilMs.set(mount, performance.now() + trustMs);
}

export async function evaluateInThread({ init, facts }: WorkerRequest): Promise<WorkerResponse> {
  const watched = new WatchedWorld(createPolicyWorld());
  const [host, trustedUntilMs] = [diskHost(), new Map<string, number>()];
  const world = beforeEachPath(watched.world, (path) => awaitProbe(path, host, trustedUntilMs));
  const load = await withYaml(() => evaluateFiles(init, facts, world));
  // Only plain maps can be sent between threads.
  return { load: { ...load, variables: new Map(load.variables) }, inputs: watched.inputs };
}
