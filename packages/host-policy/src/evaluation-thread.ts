/** The part of `worker-evaluation.ts` that runs in the policy thread. */
import { evaluateFiles } from "./policy-evaluation.ts";
import { createPolicyWorld } from "./policy-world.ts";
import { withYaml } from "./policy-yaml.ts";
import { WatchedWorld } from "./watched-world.ts";
import type { WorkerRequest, WorkerResponse } from "./worker-evaluation.ts";

export async function evaluateInThread({ init, facts, hasRiskyMounts }: WorkerRequest): Promise<WorkerResponse> {
  const watched = new WatchedWorld(createPolicyWorld());
  // The probes need the storage code, which the thread otherwise does not load.
  const world = hasRiskyMounts ? (await import("./mount-probes.ts")).withMountProbes(watched.world) : watched.world;
  const load = await withYaml(() => evaluateFiles(init, facts, world));
  // Only plain maps can be sent between threads.
  return { load: { ...load, variables: new Map(load.variables) }, inputs: watched.inputs };
}
