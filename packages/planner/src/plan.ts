/**
 * Builds one plan from all promises of a hypervisor connection.
 *
 * Planning is pure: the same input gives the same plan, without side effects. {@link neededXml} lists the required
 * inputs beforehand from the same intents, so the two cannot disagree on what is compared.
 */
import { type HostCapabilities, parseCapabilities } from "@berth/domain-xml";
import {
  type EnvironmentPromise,
  formatPosition,
  isActive,
  isCloudType,
  type NetworkPromise,
  type Observation,
} from "@berth/model";
import {
  canBeBuilt,
  comparesDefinition,
  guestIntent,
  seedPath,
  volumePath,
  withDefaultVolumeDirectory,
} from "./guest-intent.ts";
import { type GuestContext, planGuest } from "./guest-plan.ts";
import { instanceRequest } from "./instance-request.ts";
import { comparesNetwork, losesClass, type NetworkContext, networkIntent, planNetwork } from "./network-plan.ts";
import type {
  NeededXml,
  OwnershipMap,
  Plan,
  PlanFailure,
  PlanInput,
  PlannerSettings,
  PromisePlan,
} from "./plan-types.ts";

/** Returns what to fetch before {@link plan} is called with the same promises, ownership, observation and settings. */
export function neededXml(input: {
  readonly promises: readonly EnvironmentPromise[];
  readonly ownership: OwnershipMap;
  readonly observation: Observation;
  readonly settings: PlannerSettings;
}): NeededXml {
  const domains = new Map(input.observation.domains.map((domain) => [domain.name, domain]));
  const networks = new Map(input.observation.networks.map((network) => [network.name, network]));
  const needed = new NeededNames();
  const directories = [...new Set([input.settings, withDefaultVolumeDirectory(input.settings)])];
  for (const promise of input.promises) {
    if (promise.kind === "network") {
      const network = networks.get(promise.name);
      const intent = networkIntent(promise);
      if (network === undefined || intent.goal === "deleted") continue;
      if (network.active && losesClass(intent)) needed.networksActive.add(promise.name);
      const compares = comparesNetwork(intent);
      if (compares || !network.persistent) needed.networksInactive.add(promise.name);
      if (compares && network.active) needed.networksActive.add(promise.name);
      continue;
    }
    const intent = guestIntent(promise, input.ownership, input.settings);
    const domain = domains.get(promise.name);
    if (domain?.state === "unknown") continue;
    if (isCloudType(promise.type)) {
      const request = domain === undefined && intent.mayRun ? instanceRequest(promise) : undefined;
      if (domain !== undefined) needed.domainsInactive.add(promise.name);
      if (request !== undefined) needed.requests.set(promise.name, JSON.stringify(request));
      continue;
    }
    const compares = comparesDefinition(intent);
    const volumes = compares ? directories.flatMap((settings) => volumePath(promise, settings) ?? []) : [];
    for (const volume of volumes) needed.volumes.add(volume);
    if (domain === undefined) {
      const starts = intent.mayRun && (intent.goal === "running" || intent.goal === "suspended");
      if (!starts || !canBeBuilt(promise)) continue;
      needed.capabilities = true;
      for (const settings of directories) needed.volumes.add(seedPath(promise, settings));
      const { baseline } = promise.resources;
      for (const image of baseline === undefined ? volumes : [baseline]) needed.images.add(image);
    } else if (intent.goal === "deleted") {
      if (domain.persistent) needed.domainsInactive.add(promise.name);
    } else {
      if (compares || !domain.persistent) needed.domainsInactive.add(promise.name);
      const isOrWasActive = isActive(domain.state);
      if (compares && isOrWasActive && intent.goal !== "down") needed.domainsActive.add(promise.name);
    }
  }
  return needed.result();
}

class NeededNames {
  readonly domainsInactive = new Set<string>();
  readonly domainsActive = new Set<string>();
  readonly networksInactive = new Set<string>();
  readonly networksActive = new Set<string>();
  readonly volumes = new Set<string>();
  readonly images = new Set<string>();
  readonly requests = new Map<string, string>();
  capabilities = false;

  result(): NeededXml {
    return {
      domains: { inactive: [...this.domainsInactive], active: [...this.domainsActive] },
      networks: { inactive: [...this.networksInactive], active: [...this.networksActive] },
      volumes: [...this.volumes],
      images: [...this.images],
      capabilities: this.capabilities,
      requests: this.requests,
    };
  }
}

/** Plans all promises, ordered by stage and then by policy order. Never throws. */
export function plan(input: PlanInput): Plan {
  const generator = planIncrementally(input);
  for (;;) {
    const next = generator.next();
    if (next.done) return next.value;
  }
}

/** Yields after each promise, so that the agent can renew its lease. The plan reflects the time of its input. */
export function* planIncrementally(input: PlanInput): Generator<undefined, Plan> {
  const context = guestContext(input);
  const conflicts = conflictingPromises(input.promises);
  const items: PromisePlan[] = [];
  for (const promise of input.promises) {
    const repeated = conflicts.get(promise);
    const item =
      promise.kind === "network"
        ? planNetwork(networkIntent(promise), context)
        : planGuest(guestIntent(promise, input.ownership, input.settings), context);
    items.push(repeated === undefined ? item : withoutSteps(item, repeated));
    yield;
  }
  // Evict entries of guests and networks that are no longer promised. A guest has up to three entries.
  if (input.cache !== undefined && input.cache.size > 2 * input.promises.length + 64) {
    const names = new Set(input.promises.map((promise) => promise.name));
    input.cache.retain((key) => names.has(key.slice(key.indexOf(" ") + 1)));
  }
  return { items: items.sort((left, right) => left.stage - right.stage) };
}

function guestContext(input: PlanInput): GuestContext & NetworkContext {
  let capabilities: HostCapabilities | undefined;
  const networkPromises = input.promises.filter((promise): promise is NetworkPromise => promise.kind === "network");
  return {
    domains: new Map(input.observation.domains.map((domain) => [domain.name, domain])),
    namesByUuid: new Map(input.observation.domains.map((domain) => [domain.uuid, domain.name])),
    networks: new Map(input.observation.networks.map((network) => [network.name, network])),
    networkPromises: new Map(networkPromises.map((promise) => [promise.name, promise])),
    xml: input.xml,
    capabilities: () => {
      if (input.capabilitiesXml !== undefined) capabilities ??= parseCapabilities(input.capabilitiesXml);
      return capabilities;
    },
    settings: input.settings,
    cache: input.cache,
    hasPeers: [...input.ownership.values()].some(({ kind }) => kind !== "sole"),
  };
}

/** A repeated promise. `failure` is set if the promises conflict, and `undefined` if they are equivalent. */
type Repeated = { readonly failure: PlanFailure | undefined };

function conflictingPromises(promises: readonly EnvironmentPromise[]): ReadonlyMap<EnvironmentPromise, Repeated> {
  const first = new Map<string, EnvironmentPromise>();
  const repeated = new Map<EnvironmentPromise, Repeated>();
  for (const promise of promises) {
    const key = `${promise.kind} ${promise.name}`;
    const earlier = first.get(key);
    if (earlier === undefined) {
      first.set(key, promise);
    } else if (signature(earlier) === signature(promise)) {
      repeated.set(promise, { failure: undefined });
    } else {
      repeated.set(promise, { failure: conflict(promise, earlier) });
      repeated.set(earlier, { failure: conflict(earlier, promise) });
    }
  }
  return repeated;
}

function signature(promise: EnvironmentPromise): string {
  const { spec, ...resources } = promise.resources;
  const network = promise.kind === "guest" ? promise.interface : undefined;
  return JSON.stringify([promise.state, promise.type, promise.hostHolds, spec?.xml, resources, network]);
}

function conflict(promise: EnvironmentPromise, other: EnvironmentPromise): PlanFailure {
  const message = `Another promise about ${promise.name} conflicts with this one, at ${formatPosition(other.position)}. Neither is applied.`;
  return { code: "CONFLICTING_PROMISES", message };
}

function withoutSteps(item: PromisePlan, repeated: Repeated): PromisePlan {
  const { failure: _own, ...rest } = item;
  const { failure } = repeated;
  if (failure === undefined) return { ...rest, steps: [], pending: [], outcomeWithoutSteps: "kept", warnings: [] };
  return { ...rest, steps: [], pending: [], failure, outcomeWithoutSteps: "failed", warnings: [] };
}
