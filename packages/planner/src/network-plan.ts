/**
 * Plans one virtual network. A network belongs to its host, so ownership does not apply. Autostart is turned on for a
 * network that should be active, and off for one that should not.
 *
 * An active network is never restarted for a difference, because its guests would lose it until they are restarted
 * themselves. The definition is changed, and the change takes effect at the network's next start.
 * Entries that can change live do so before the definition, so a failure or a crash leaves the same difference to the
 * next convergence run.
 *
 * A UUID in policy names one host's copy of a network; every host's `default` has its own UUID. Such a promise also
 * starts and configures other hosts' networks of that name, but never stops or deletes them.
 */
import {
  attributeOf,
  type ComparisonCache,
  conflictingUuid,
  type Difference,
  parseXml,
  portableNetwork,
  writeXml,
} from "@berth/domain-xml";
import { formatCount, type NetworkPromise, type ObservedNetwork } from "@berth/model";
import type { AppliedDefinition, NormalizedDefinition } from "./applied-definition.ts";
import { compareDefinition, xmlToDefine } from "./definition-comparison.ts";
import { describeDifference } from "./difference-text.ts";
import { definitionRejected, definitionUnavailable, specRoot, statedText, uuidFailure } from "./guest-comparison.ts";
import { lastSettled } from "./guest-definition.ts";
import { type NetworkRunningWork, networkRunningWork } from "./network-running.ts";
import type { FetchedXml, Goal, PendingChange, PlanFailure, PromisePlan } from "./plan-types.ts";
import type { NetworkStep } from "./step.ts";

export interface NetworkContext {
  readonly networks: ReadonlyMap<string, ObservedNetwork>;
  readonly xml: FetchedXml;
  readonly cache: ComparisonCache | undefined;
  /** With peers, guests leave on the fleet's schedule and may still use a network that is no longer promised here. */
  readonly hasPeers: boolean;
}

export interface NetworkIntent {
  readonly promise: NetworkPromise;
  readonly goal: Extract<Goal, "active" | "inactive" | "deleted">;
  readonly here: string;
}

export function networkIntent(promise: NetworkPromise): NetworkIntent {
  switch (promise.state) {
    case "delete":
      return { promise, goal: "deleted", here: "deleted" };
    case "down":
    case "suspended":
      return { promise, goal: "inactive", here: "inactive" };
    case "create":
    case "running":
      if (promise.hostHolds) return { promise, goal: "active", here: "active" };
      return { promise, goal: "inactive", here: `inactive, because class ${promise.hostClass} is not defined here` };
  }
}

export function comparesNetwork(intent: NetworkIntent): boolean {
  return intent.goal === "active" && intent.promise.resources.spec !== undefined;
}

/** Whether the network is to stop only because its class is not defined here. Its guests are then checked first. */
export function losesClass({ promise, goal }: NetworkIntent): boolean {
  return goal === "inactive" && (promise.state === "create" || promise.state === "running");
}

interface NetworkWork {
  readonly steps: readonly NetworkStep[];
  readonly pending: readonly PendingChange[];
  readonly inForce?: string;
  readonly failure?: PlanFailure;
  readonly unmet?: PlanFailure;
}

/** Plans one network. Never throws: a network that cannot be planned gets a failure and no steps. */
export function planNetwork(intent: NetworkIntent, context: NetworkContext): PromisePlan {
  const { promise } = intent;
  const network = context.networks.get(promise.name);
  const work = networkWork(intent, network, context);
  return {
    promise,
    stage: intent.goal === "active" ? 0 : 3,
    goal: intent.goal,
    here: intent.here,
    from: describeNetwork(network),
    steps: work.steps,
    ...(promise.action.policy === "fix" ? {} : { withheld: promise.action.policy }),
    pending: work.pending,
    ...(work.inForce === undefined ? {} : { inForce: work.inForce }),
    ...(work.failure === undefined ? {} : { failure: work.failure }),
    ...(work.unmet === undefined ? {} : { unmet: work.unmet }),
    outcomeWithoutSteps: (work.failure ?? work.unmet) === undefined ? "kept" : "failed",
    warnings: [],
  };
}

function describeNetwork(network: ObservedNetwork | undefined): string {
  if (network === undefined) return "absent";
  if (!network.persistent) return "active (transient)";
  return network.active ? "active" : "inactive";
}

function networkWork(
  intent: NetworkIntent,
  network: ObservedNetwork | undefined,
  context: NetworkContext,
): NetworkWork {
  if (intent.promise.state === "suspended") {
    const message = `A network cannot be suspended; ${intent.promise.name} can be running or down.`;
    return failed({ code: "NETWORK_CANNOT_BE_SUSPENDED", message });
  }
  const foreign = network === undefined || intent.goal === "active" ? undefined : identityFailure(intent, network);
  if (foreign !== undefined)
    return failed(losesClass(intent) && foreign.code === "UUID_MISMATCH" ? undefined : foreign);
  switch (intent.goal) {
    case "active":
      return network === undefined ? newNetwork(intent) : activeNetwork(intent, network, context);
    case "inactive":
      return network === undefined ? failed(undefined) : inactiveNetwork(intent, network, context);
    case "deleted":
      return network === undefined ? failed(undefined) : deletedNetwork(network);
  }
}

function failed(failure: PlanFailure | undefined): NetworkWork {
  return { steps: [], pending: [], ...(failure === undefined ? {} : { failure }) };
}

function identityFailure(intent: NetworkIntent, network: ObservedNetwork): PlanFailure | undefined {
  const spec = intent.promise.resources.spec;
  if (spec === undefined || !spec.xml.includes("<uuid")) return undefined;
  const wanted = specRoot(intent.promise);
  return "code" in wanted ? wanted : uuidFailure(wanted, intent.promise.name, network.uuid);
}

function newNetwork(intent: NetworkIntent): NetworkWork {
  const { name, resources } = intent.promise;
  if (resources.spec === undefined) {
    const message = `Network ${name} does not exist, and its promise has no definition. Set env_spec.`;
    return failed({ code: "NO_DEFINITION", message });
  }
  const wanted = specRoot(intent.promise);
  if ("code" in wanted) return failed(wanted);
  return {
    steps: [define(name, writeXml(wanted), "it does not exist"), autostart(name, true), start(name)],
    pending: [],
    inForce: statedText(intent.promise),
  };
}

function activeNetwork(intent: NetworkIntent, network: ObservedNetwork, context: NetworkContext): NetworkWork {
  const compared = comparesNetwork(intent) ? compare(intent.promise, network, context) : undefined;
  if (compared !== undefined && "code" in compared) return failed(compared);
  const { name } = network;
  const steps: NetworkStep[] = [];
  if (compared !== undefined && compared.mergedXml !== "") {
    const reason = compared.differences.map(describeDifference).join("; ");
    steps.push(define(name, compared.mergedXml, reason, network.active ? "network cut" : "live"));
  } else if (!network.persistent) {
    const kept = persistTransient(name, context);
    if ("code" in kept) return failed(kept);
    steps.push(kept);
  }
  if (!network.autostart) steps.push(autostart(name, true));
  if (!network.active) steps.push(start(name));
  if (compared === undefined) return { steps, pending: [] };
  return {
    ...compared.running,
    steps: [...compared.running.steps, ...steps],
    inForce: statedText(intent.promise),
  };
}

function inactiveNetwork(intent: NetworkIntent, network: ObservedNetwork, context: NetworkContext): NetworkWork {
  if (network.alwaysActive === true)
    return losesClass(intent) ? failed(undefined) : { steps: [], pending: [cannotStop] };
  const { name } = network;
  const steps: NetworkStep[] = [];
  if (!network.persistent) {
    const kept = persistTransient(name, context);
    if ("code" in kept) return failed(kept);
    steps.push(kept);
  }
  if (network.autostart) steps.push(autostart(name, false));
  const why =
    intent.promise.hostHolds || intent.promise.state === "down"
      ? "it is promised to be down"
      : "it is not promised here";
  if (!network.active) return { steps, pending: [] };
  const connections = context.hasPeers && losesClass(intent) ? connectionsOf(name, context) : 0;
  if (connections > 0) return { steps, pending: [stillUsed(connections)] };
  steps.push({ kind: "stop-network", network: name, tag: "network cut", reason: why });
  return { steps, pending: [] };
}

/** Not reported if only the class is undefined, since the vSphere switch is then another host's concern. */
const cannotStop: PendingChange = {
  what: "inactive wanted, active now",
  why: 'a vSphere switch is active as long as it exists; promise "delete" to remove it',
  tag: "network cut",
};

/** Counts all interfaces, promised or not. A guest runs until another host can take it, and needs its network. */
function connectionsOf(name: string, context: NetworkContext): number {
  const xml = parseXml(context.xml.networks.active.get(name) ?? "");
  return xml.ok ? Number(attributeOf(xml.root, "connections") ?? 0) : 0;
}

function stillUsed(connections: number): PendingChange {
  const what = `inactive wanted, ${formatCount(connections, "interface")} on it now`;
  return { what, why: "guests that have not left yet would lose it", tag: "network cut" };
}

function deletedNetwork(observed: ObservedNetwork): NetworkWork {
  const network = observed.name;
  const reason = "it is promised to be deleted";
  const steps: NetworkStep[] = [];
  if (observed.active && observed.alwaysActive !== true)
    steps.push({ kind: "stop-network", network, tag: "network cut", reason });
  if (observed.persistent) steps.push({ kind: "undefine-network", network, tag: "live", reason });
  return { steps, pending: [] };
}

interface NetworkComparison {
  readonly differences: readonly Difference[];
  readonly mergedXml: string;
  readonly running: NetworkRunningWork;
}

function compare(
  promise: NetworkPromise,
  network: ObservedNetwork,
  context: NetworkContext,
): NetworkComparison | PlanFailure {
  const { name } = promise;
  const { xml, cache } = context;
  const inactive = xml.networks.inactive.get(name);
  if (inactive === undefined || xml.networks.refused?.has(name)) return notFetched(name, context);
  const active = xml.networks.active.get(name) ?? "";
  const applied = xml.definitions?.networks.applied.get(name);
  const reading = xml.definitions?.networks.readings.get(name);
  const compute = () => compareDefinitions(promise, network, { inactive, active, applied, reading });
  const texts = [
    promise.resources.spec?.problem ?? statedText(promise),
    inactive,
    active,
    JSON.stringify([applied, reading]),
  ];
  return cache?.memoize(`network ${name}`, texts, compute) ?? compute();
}

interface NetworkDefinitions {
  readonly inactive: string;
  /** The live definition; empty if the network is inactive. */
  readonly active: string;
  readonly applied: AppliedDefinition | undefined;
  readonly reading: NormalizedDefinition | undefined;
}

function compareDefinitions(
  promise: NetworkPromise,
  { uuid, alwaysActive }: ObservedNetwork,
  texts: NetworkDefinitions,
): NetworkComparison | PlanFailure {
  const { inactive, active, applied, reading } = texts;
  const spec = specRoot(promise);
  if ("code" in spec) return spec;
  const wanted = conflictingUuid(spec, uuid) === undefined ? spec : portableNetwork(spec);
  if (reading?.refused !== undefined) return definitionRejected(`network ${promise.name}`, reading.refused);
  const [observed, now] = [inactive, active || inactive].map((xml) => parseXml(xml));
  if (observed?.ok !== true || now?.ok !== true) {
    return { code: "OBSERVED_XML_INVALID", message: `libvirt's definition of network ${promise.name} cannot be read.` };
  }
  const stated = statedText(promise);
  const roots = { inactive: observed.root, inactiveXml: inactive, active: active === "" ? undefined : now.root };
  const policy = { stated, wanted, isRewritten: wanted !== spec, complete: true };
  const edit = compareDefinition({ ...policy, ...roots, applied, reading, redacted: false });
  const mergedXml = xmlToDefine(edit);
  const last = lastSettled(stated, inactive, mergedXml, applied);
  const from = applied?.running?.definition ?? last;
  const to = mergedXml || inactive;
  // A vSphere switch has only one definition, which takes effect at once.
  const running =
    active === "" || active === to || alwaysActive === true
      ? { steps: [], pending: [] }
      : networkRunningWork({ network: promise.name, from, last, to, active, stated: wanted });
  return { differences: edit.differences, mergedXml, running };
}

function notFetched(name: string, context: NetworkContext): PlanFailure {
  const refused = context.xml.networks.refused?.get(name);
  if (refused !== undefined) return definitionUnavailable(`network ${name}`, refused);
  const message = `The definition of network ${name} could not be fetched: it changed during the read.`;
  return { code: "XML_NOT_FETCHED", message };
}

function persistTransient(name: string, context: NetworkContext): NetworkStep | PlanFailure {
  const xml = context.xml.networks.inactive.get(name);
  return xml === undefined
    ? notFetched(name, context)
    : define(name, xml, "it is transient and would vanish when it stops");
}

function define(network: string, xml: string, reason: string, tag: NetworkStep["tag"] = "live"): NetworkStep {
  return { kind: "define-network", network, xml, tag, reason };
}

function autostart(network: string, on: boolean): NetworkStep {
  const reason = on ? "it is promised to run, also after the host starts" : "it must not start with the host";
  return { kind: "set-network-autostart", network, autostart: on, tag: "live", reason };
}

function start(network: string): NetworkStep {
  return { kind: "start-network", network, tag: "live", reason: "it is promised to run" };
}
