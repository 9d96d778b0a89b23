import { basename } from "node:path";
import type { Diagnostic, EnvironmentPromise } from "@berth/model";
import {
  contradictionOf,
  environmentKey,
  evaluatePolicy,
  type HostFacts,
  type PolicyWorld,
  type parsePolicy,
  readPolicyFile,
} from "@berth/policy";
import type { PolicyLoad, PolicyLoadInit } from "./policy-load-types.ts";

/** Callbacks during policy evaluation. An exception from a callback aborts the evaluation. */
export interface EvaluationHooks {
  readonly onProgress?: () => void;
  readonly onCommand?: () => void;
  readonly parse?: typeof parsePolicy;
}

export function evaluateFiles(
  init: PolicyLoadInit,
  facts: HostFacts,
  world: PolicyWorld,
  hooks: EvaluationHooks = {},
): PolicyLoad {
  const files = init.files.length === 0 ? [init.config.policyPath] : init.files;
  return mergeLoads(files.map((file) => evaluateFile(file, { init, facts, world, hooks })));
}

interface EvaluationContext {
  readonly init: PolicyLoadInit;
  readonly facts: HostFacts;
  readonly world: PolicyWorld;
  readonly hooks: EvaluationHooks;
}

function evaluateFile(file: string, { init, facts, world, hooks }: EvaluationContext): PolicyLoad {
  const hooked = withHooks(world, hooks);
  const read = readPolicyFile(hooked, file);
  if (!read.ok) return unreadable(file, read.error);
  return evaluatePolicy({
    entryFile: file,
    workingDirectory: process.cwd(),
    text: read.text,
    facts,
    world: {
      ...hooked,
      askServers: (question) => {
        if (init.config.allowNetwork !== true) return undefined;
        hooks.onCommand?.();
        return world.askServers?.(question);
      },
    },
    extraClasses: [...init.config.classes, ...(init.classes ?? [])],
    ...(init.negatedClasses !== undefined && { negatedClasses: init.negatedClasses }),
    options: {
      allowCommands: init.config.allowExecresult,
      mayBePart: init.mayBePart ?? false,
      ...(hooks.onProgress !== undefined && { onProgress: hooks.onProgress }),
      ...(hooks.parse !== undefined && { parse: hooks.parse }),
      ...(init.bundleSequence !== undefined && { bundleSequence: [...init.bundleSequence] }),
    },
  });
}

/** Largest file that can be hashed within a few milliseconds. */
const fastHashBytesMax = 8 * 1024 * 1024;

function withHooks(world: PolicyWorld, { onCommand }: EvaluationHooks): PolicyWorld {
  const { runCommand, digest } = world;
  if (onCommand === undefined || runCommand === undefined || digest === undefined) return world;
  return {
    ...world,
    runCommand: (...args) => {
      onCommand();
      return runCommand(...args);
    },
    digest: (name, of) => {
      // Hashing a disk image is as slow as a command.
      if ("file" in of && (world.fileStatus(of.file)?.sizeBytes ?? 0) > fastHashBytesMax) onCommand();
      return digest(name, of);
    },
  };
}

export function failedLoad(diagnostic: Diagnostic): PolicyLoad {
  return {
    promises: [],
    guarded: [],
    reports: [],
    notHandled: [],
    asksHypervisors: false,
    readsMinute: false,
    classes: new Set(),
    variables: new Map(),
    diagnostics: [diagnostic],
    sources: new Map(),
  };
}

function unreadable(file: string, reason: string): PolicyLoad {
  return failedLoad({
    severity: "error",
    code: "POLICY_FILE_UNREADABLE",
    message: `${basename(file)} cannot be read: ${reason}`,
    position: { file, line: 1, column: 1 },
  });
}

/** Identical promises are kept once, and contradictory promises produce a diagnostic. */
function mergeLoads(loads: readonly PolicyLoad[]): PolicyLoad {
  const [only] = loads;
  if (only !== undefined && loads.length === 1) return only;
  const promises = new Map<string, EnvironmentPromise>();
  const contradictions: Diagnostic[] = [];
  for (const promise of loads.flatMap((load) => load.promises)) {
    const earlier = promises.get(environmentKey(promise));
    if (earlier === undefined) promises.set(environmentKey(promise), promise);
    const finding = earlier === undefined ? undefined : contradictionOf(earlier, promise);
    if (finding !== undefined) contradictions.push(finding);
  }
  return {
    promises: [...promises.values()],
    guarded: loads.flatMap(({ guarded }) => guarded).filter((promise) => !promises.has(environmentKey(promise))),
    reports: loads.flatMap(({ reports }) => reports),
    notHandled: loads.flatMap(({ notHandled }) => notHandled),
    asksHypervisors: loads.some(({ asksHypervisors }) => asksHypervisors),
    readsMinute: loads.some(({ readsMinute }) => readsMinute),
    classes: new Set(loads.flatMap(({ classes }) => [...classes])),
    variables: new Map(loads.flatMap(({ variables }) => [...variables])),
    diagnostics: [...loads.flatMap(({ diagnostics }) => diagnostics), ...contradictions],
    sources: new Map(loads.flatMap(({ sources }) => [...sources])),
  };
}
