import { parentPort } from "node:worker_threads";
import type { PolicyWorld } from "@berth/policy";
import { diskHost, riskyMountOf } from "@berth/storage";
import { beforeEachPath } from "./watched-world.ts";
import type { ProbeRequest } from "./worker-evaluation.ts";

/** How long a mount that has responded is used without another probe. */
const trustMs = 1_000;

/**
 * Makes the policy thread wait for the main thread to probe a mount that can hang. A thread can be terminated while it
 * waits, but not while it is blocked on a mount.
 */
export function withMountProbes(world: PolicyWorld): PolicyWorld {
  const [host, trustedUntilMs] = [diskHost(), new Map<string, number>()];
  return beforeEachPath(world, (path) => {
    const mount = riskyMountOf(path, host);
    if (mount === undefined || performance.now() < (trustedUntilMs.get(mount) ?? 0)) return;
    const request: ProbeRequest = { path, responds: new Int32Array(new SharedArrayBuffer(4)) };
    parentPort?.postMessage(request);
    Atomics.wait(request.responds, 0, 0);
    trustedUntilMs.set(mount, performance.now() + trustMs);
  });
}
