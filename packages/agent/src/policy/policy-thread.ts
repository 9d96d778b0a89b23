/** The thread that evaluates one policy and ends: see policy-aside.ts. */
import { getPriority, setPriority } from "node:os";
import { parentPort, workerData } from "node:worker_threads";
import type { BesidesAnswer, BesidesRequest } from "./policy-aside.ts";
import { evaluateFiles } from "./policy-evaluation.ts";
import { WatchedWorld } from "./policy-memo.ts";
import { createPolicyWorld } from "./policy-world.ts";
import { withYaml } from "./policy-yaml.ts";

// On Linux this is the priority of this thread alone: where processors are short, the one that renews the lease goes first.
setPriority(Math.min(19, getPriority() + 10));

const { init, facts }: BesidesRequest = workerData;
const watched = new WatchedWorld(createPolicyWorld());
const load = await withYaml(() => evaluateFiles(init, facts, watched.world));
// Threads hand over plain maps only.
const answer: BesidesAnswer = {
  load: { ...load, variables: new Map(load.variables) },
  paths: watched.paths,
  isRepeatable: watched.isRepeatable,
};
parentPort?.postMessage(answer);
