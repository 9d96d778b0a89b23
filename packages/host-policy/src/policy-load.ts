import { type Diagnostic, type EnvironmentPromise, type GuestPromise, isCloudType } from "@berth/model";
import { type HostFacts, hardClasses, type PolicyWorld, parsePolicy } from "@berth/policy";
import type { BerthConfig } from "@berth/runtime/config/berth-config";
import { mapInSlices } from "@berth/runtime/process/time-slices";
import { type HypervisorFacts, readHostFacts } from "./host-facts/host-facts.ts";
import { withLargeFiles } from "./large-files.ts";
import { evaluateFiles } from "./policy-evaluation.ts";
import type { PolicyLoad, PolicyLoadInit } from "./policy-load-types.ts";
import type { PolicyMemo } from "./policy-memo.ts";
import { createPolicyWorld } from "./policy-world.ts";
import { withYaml } from "./policy-yaml.ts";
import { carriedOver } from "./unchanged-promises.ts";
import type { EvaluationInputs } from "./watched-world.ts";
import { EvaluationTooSlow, evaluateIfFast, evaluateInWorker, withoutRiskyMounts } from "./worker-evaluation.ts";

/** Errors in the policy are returned as diagnostics, not thrown. @param memo cache for a long-lived process */
export async function loadPolicy(init: PolicyLoadInit, memo?: PolicyMemo): Promise<PolicyLoad> {
  const { config, files, classes, negatedClasses, bundleSequence } = init;
  const isProbed = memo?.dependsOnHypervisors === true;
  const own = readHostFacts(config.stateDir, isProbed ? await hypervisorFacts(config, memo) : { hypervisors: [] });
  const facts = { ...own, ...init.facts };
  const evaluate = async (world: PolicyWorld, adopt = (_: EvaluationInputs) => {}): Promise<PolicyLoad> => {
    let load = await evaluateFor(init, facts, world, adopt);
    if (dependsOnHypervisors(load) && !isProbed) {
      if (memo !== undefined) memo.dependsOnHypervisors = true;
      load = await evaluateFor(
        init,
        { ...facts, ...(await hypervisorFacts(config, memo)), ...init.facts },
        world,
        adopt,
      );
    }
    return checkChanged(load, memo, init.checksOnly);
  };
  const world = withTexts(createPolicyWorld(process.env, init.othersWait === true ? [] : files), init.openTexts);
  const request = [files, config, classes, negatedClasses, bundleSequence];
  return memo === undefined ? evaluate(world) : memo.remember(request, facts, world, evaluate);
}

function withTexts(world: PolicyWorld, texts: ReadonlyMap<string, string> = new Map()): PolicyWorld {
  const readFile = (path: string) => {
    const text = texts.get(path);
    return text === undefined ? world.readFile(path) : { ok: true as const, text };
  };
  return texts.size === 0 ? world : { ...world, readFile };
}

async function evaluateFor(
  init: PolicyLoadInit,
  facts: HostFacts,
  world: PolicyWorld,
  adopt: (inputs: EvaluationInputs) => void,
): Promise<PolicyLoad> {
  if (init.othersWait !== true) return withYaml(() => evaluateFiles(init, facts, world));
  const evaluate = (local: PolicyWorld, parse = parsePolicy) =>
    withYaml(() =>
      evaluateIfFast((limits) => evaluateFiles(init, facts, local, { ...limits, parse }), init.isOwnThread),
    );
  try {
    const local = withoutRiskyMounts(world);
    return await (init.isOwnThread ? evaluate(local) : withLargeFiles(local, evaluate));
  } catch (error) {
    if (!(error instanceof EvaluationTooSlow) || init.avoidsWorker) throw error;
    const { load, inputs } = await evaluateInWorker(init, facts);
    adopt(inputs);
    return load;
  }
}

export async function hostClasses(config: BerthConfig, classes: readonly string[] = []): Promise<ReadonlySet<string>> {
  const facts = readHostFacts(config.stateDir, await hypervisorFacts(config));
  return new Set([...hardClasses(facts), ...config.classes, ...classes]);
}

/** Connecting costs more than reading a small policy, so it is done only if a class such as `kvm_host` may be used. */
function dependsOnHypervisors({ asksHypervisors, sources }: PolicyLoad): boolean {
  return asksHypervisors || [...sources.values()].some((text) => /["'](?:libvirt|hypervisor)\b/.test(text));
}

async function hypervisorFacts(config: BerthConfig, memo?: PolicyMemo): Promise<HypervisorFacts> {
  const { probeHypervisors } = await import("./host-facts/hypervisor-probe.ts");
  const found = await probeHypervisors(config);
  return memo?.withEarlier(found) ?? found;
}

/**
 * Checks the definitions of new and changed promises, and carries the others over with all that is cached for them. An
 * invalid definition, like a missing one, fails only its own promise.
 */
async function checkChanged(
  load: PolicyLoad,
  memo: PolicyMemo | undefined,
  only?: readonly string[],
): Promise<PolicyLoad> {
  // Empty XML means an unreadable file. Evaluation has reported that, and this host may not need the definition.
  const isChecked = ({ name, resources }: EnvironmentPromise) =>
    Boolean(resources.spec?.xml) && only?.includes(name) !== false;
  const check = load.promises.some(isChecked) ? await specChecker(load) : undefined;
  if (check === undefined && memo === undefined) return load;
  const faultless = new Map<string, GuestPromise>();
  const diagnostics: Diagnostic[] = [...load.diagnostics];
  const keep = (promise: GuestPromise) => {
    const kept = carriedOver(memo?.faultless.get(promise.name), promise);
    if (kept !== undefined) faultless.set(promise.name, kept);
    return kept;
  };
  // Strings can be slices of the policy's whole text, which a promise that outlives this policy must not keep alive.
  const detached = <Kind>(promise: Kind) => (memo === undefined ? promise : structuredClone(promise));
  const promises = await mapInSlices(load.promises, (evaluated) => {
    const kept = evaluated.kind === "guest" ? keep(evaluated) : undefined;
    if (kept !== undefined) return kept;
    const promise = detached(evaluated);
    const found = check !== undefined && isChecked(promise) ? check(promise) : [];
    if (found.length === 0 && promise.kind === "guest") faultless.set(promise.name, promise);
    diagnostics.push(...found.map((finding) => ({ ...finding, harms: "promise" as const })));
    const error = found.find(({ severity }) => severity === "error");
    return error === undefined ? promise : withoutSpec(promise, error);
  });
  if (memo === undefined) return { ...load, promises, diagnostics };
  // The definitions of guests that are promised only on other hosts are not checked, so they have their own table.
  const guarded = await mapInSlices(
    load.guarded,
    (promise) => carriedOver(memo.guarded.get(promise.name), promise) ?? detached(promise),
  );
  if (!hasErrors(diagnostics)) {
    memo.faultless = faultless;
    memo.guarded = new Map(guarded.map((promise) => [promise.name, promise]));
  }
  return { ...load, promises, guarded, diagnostics };
}

/** The XML parser is loaded only if a promise needs it. */
async function specChecker(load: PolicyLoad): Promise<(promise: EnvironmentPromise) => readonly Diagnostic[]> {
  const { checkSpec, parseXml } = await import("@berth/domain-xml");
  const { promisedDefinition } = await import("./promised-definition.ts");
  const hasClouds = load.promises.some(({ type }) => isCloudType(type));
  const checkRequest = hasClouds ? (await import("@berth/planner")).checkRequest : undefined;
  const source = (file: string) => load.sources.get(file);
  return (promise) => {
    if (promise.kind === "guest" && isCloudType(promise.type)) return checkRequest?.(promise, source) ?? [];
    const parse = parseXml(promise.resources.spec?.xml ?? "");
    // Cache the definition while the parse result is available, since every command that reads policy needs it.
    if (promise.kind === "guest") promisedDefinition(promise, parse);
    return checkSpec(promise, source, parse);
  };
}

function withoutSpec(promise: EnvironmentPromise, { message, position }: Diagnostic): EnvironmentPromise {
  const { spec, ...resources } = promise.resources;
  if (spec === undefined) return promise;
  const problem = `${position.file}:${position.line}:${position.column}: ${message}`;
  return { ...promise, resources: { ...resources, spec: { ...spec, xml: "", problem } } };
}

/** Whether the policy has errors that make it unusable. An error confined to one promise fails only that promise. */
export function hasErrors(diagnostics: readonly Diagnostic[]): boolean {
  return diagnostics.some(({ severity, harms }) => severity === "error" && harms !== "promise");
}
