import type { GuestDisk } from "@berth/domain-xml";
import type { Hypervisor, PollOptions, XmlResults } from "@berth/drivers/hypervisor";
import type { HypervisorConnections } from "@berth/drivers/hypervisor-connections";
import {
  type EnvironmentPromise,
  type GuestPromise,
  type GuestType,
  hypervisorOf,
  isManagedType,
  type Observation,
  type Ownership,
} from "@berth/model";
import {
  checkPlan,
  defaultPlannerSettings,
  guestIntent,
  neededXml,
  type OwnershipMap,
  type PlanInput,
  type PlannerSettings,
  type PromisePlan,
  planIncrementally,
  type XmlTexts,
} from "@berth/planner";
import type { BerthConfig } from "@berth/runtime/config/berth-config";
import { runInSlices } from "@berth/runtime/process/time-slices";
import { diskHost, type VolumeResolver } from "@berth/storage";
import { readDefinitions } from "../guests/definitions/current-definitions.ts";
import { findKnowledge } from "../guests/definitions/definition-knowledge.ts";
import { rememberApplied } from "./applied-memory.ts";
import type { ConnectionCaches } from "./connection-caches.ts";
import { localUse, matchesDisk } from "./local-writers.ts";
import type { PassEvent } from "./pass-event.ts";
import type { FailureReport, HypervisorReport, PromiseReport } from "./pass-report.ts";
import { type ExecutionInit, failureOf, type ItemResult, performPlan } from "./plan-execution.ts";
import { reportItem, reportUnplanned } from "./promise-outcome.ts";
import { findRevertObstacles } from "./reverts.ts";

export interface PassDependencies {
  readonly config: BerthConfig;
  readonly connections: HypervisorConnections;
  readonly caches: ConnectionCaches;
}

export interface PassInit {
  readonly dryRun: boolean;
  readonly explain: boolean;
  readonly signal?: AbortSignal;
  readonly onEvent: (event: PassEvent) => void;
  /** Determines the ownership of the guests. @default a standalone host, which owns whatever its classes match */
  readonly ownership?: (promises: readonly EnvironmentPromise[]) => OwnershipMap;
  /** Options for observing the hypervisor. @default a full observation */
  readonly pollOptions?: PollOptions;
  readonly mayBegin?: ExecutionInit["mayBegin"];
  /** Checks a disk against the guests of other hosts. @default a standalone host, which knows of none */
  readonly diskObstacle?: ExecutionInit["diskObstacle"];
  readonly resolveVolume?: VolumeResolver | undefined;
  /** Leaves out the steps of the checked plan that another component performs. @default all steps */
  readonly restrict?: (item: PromisePlan) => PromisePlan;
}

type PlanSubject = Pick<PlanInput, "promises" | "ownership" | "observation" | "settings">;

/**
 * Converges a set of mutually independent promises, with all hypervisor connections in parallel: observe, fetch what
 * the planner needs, plan, check the plan, execute it, and report.
 */
export class Pass {
  readonly hypervisors: HypervisorReport[] = [];
  readonly #deps: PassDependencies;
  readonly #init: PassInit;

  constructor(deps: PassDependencies, init: PassInit) {
    this.#deps = deps;
    this.#init = init;
  }

  async run(promises: readonly EnvironmentPromise[]): Promise<ReadonlyMap<EnvironmentPromise, PromiseReport>> {
    const reports = new Map<EnvironmentPromise, PromiseReport>();
    const groups = Map.groupBy(promises, ({ type }) => hypervisorOf(type));
    const byUri = Map.groupBy([...groups], ([type]) => this.#uriOrType(type));
    await Promise.all(
      [...byUri.values()].map(async (typed) => {
        const types = typed.map(([type]) => type);
        const all = typed.flatMap(([, ofType]) => ofType);
        for (const [promise, report] of await this.#runGroup(types, all)) {
          reports.set(promise, report);
          this.#init.onEvent({ kind: "promise-ended", report });
        }
      }),
    );
    return reports;
  }

  /** The grouping key. Types with the same URI are planned together, because they share one namespace. */
  #uriOrType(type: GuestType): string {
    try {
      return this.#deps.connections.uriOf(type);
    } catch {
      return type;
    }
  }

  async #runGroup(
    types: readonly GuestType[],
    promises: readonly EnvironmentPromise[],
  ): Promise<readonly (readonly [EnvironmentPromise, PromiseReport])[]> {
    let uri: string | undefined;
    try {
      uri = this.#deps.connections.uriOf(types[0] ?? "test");
      const hypervisor = await this.#deps.connections.get(uri);
      this.#noteHypervisors(types, uri);
      return await this.#converge(hypervisor, promises);
    } catch (error) {
      const failure = failureOf(error);
      this.#noteHypervisors(types, uri, failure);
      return promises.map((promise) => [promise, reportUnplanned(promise, "failed", failure.message, failure)]);
    }
  }

  /** Reports a reachable hypervisor once per type, however many rounds the run has. Every failure is reported. */
  #noteHypervisors(types: readonly GuestType[], uri: string | undefined, error?: FailureReport): void {
    for (const type of types) {
      if (error === undefined && this.hypervisors.some((report) => report.type === type)) continue;
      const report = {
        type,
        ...(uri !== undefined && { uri }),
        reachable: error === undefined,
        ...(error !== undefined && { error }),
      };
      this.hypervisors.push(report);
      this.#init.onEvent({ kind: "hypervisor", report });
    }
  }

  async #converge(
    hypervisor: Hypervisor,
    promises: readonly EnvironmentPromise[],
  ): Promise<readonly (readonly [EnvironmentPromise, PromiseReport])[]> {
    const observation = await hypervisor.observe(this.#init.pollOptions);
    const ownership = (this.#init.ownership ?? soleOwnership)(promises);
    const absent = this.#init.explain ? new Set<GuestPromise>() : guestsElsewhere(promises, ownership, observation);
    const settings = plannerSettings(this.#deps.config);
    const kept = [...absent].map((promise) => {
      const { here } = guestIntent(promise, ownership, settings);
      return [promise, reportUnplanned(promise, "kept", "", undefined, here)] as const;
    });
    const own = promises.filter((promise) => promise.kind !== "guest" || !absent.has(promise));
    return [...(await this.#apply(hypervisor, { promises: own, ownership, observation, settings })), ...kept];
  }

  async #apply(
    hypervisor: Hypervisor,
    subject: PlanSubject,
  ): Promise<readonly (readonly [EnvironmentPromise, PromiseReport])[]> {
    const { planned, violations, redacted, found } = await this.#plan(hypervisor, subject);
    const willPerform = !this.#init.dryRun && violations.length === 0;
    const { restrict = (item: PromisePlan) => item } = this.#init;
    const items = planned.items.map(restrict).map((item) => (willPerform ? failIfRedacted(item, redacted) : item));
    const performable = { items: items.filter((item) => item.withheld === undefined) };
    const results = willPerform
      ? await performPlan(performable, hypervisor, {
          ...(this.#init.signal !== undefined && { signal: this.#init.signal }),
          ...(this.#init.mayBegin !== undefined && { mayBegin: this.#init.mayBegin }),
          definitions: found.guest,
          diskObstacle: (guest, disk, xml) => this.#diskObstacle(hypervisor, guest, disk, xml),
          onStep: (name, step, report) => this.#init.onEvent({ kind: "step", name, step, ...(report && { report }) }),
        })
      : new Map<PromisePlan, ItemResult>();
    if (willPerform) {
      await rememberApplied({
        hypervisor,
        applied: this.#deps.caches.applied,
        items,
        results,
        redacted,
        ...found,
      });
    }
    return items.map((item) => {
      const result = results.get(item);
      const violation =
        item.steps.length === 0
          ? undefined
          : (violations.find(({ name }) => name === item.promise.name) ?? violations[0]);
      return [
        item.promise,
        reportItem({
          item,
          ...(result !== undefined && { result }),
          ...(violation !== undefined && { violation }),
          explain: this.#init.explain,
        }),
      ] as const;
    });
  }

  async #diskObstacle(
    hypervisor: Hypervisor,
    guest: string,
    disk: GuestDisk,
    xml: string,
  ): Promise<string | undefined> {
    if (!disk.exclusive) return this.#init.diskObstacle?.(guest, disk, xml);
    const { isOwn, obstacle } = await localUse(
      hypervisor,
      guest,
      matchesDisk(disk, diskHost(this.#init.resolveVolume)),
    );
    return isOwn ? undefined : (obstacle ?? this.#init.diskObstacle?.(guest, disk, xml));
  }

  async #plan(hypervisor: Hypervisor, { promises, ownership, observation, settings }: PlanSubject) {
    const texts = { hypervisor, applied: this.#deps.caches.applied, promises, observation };
    const needed = neededXml({ promises, ownership, observation, settings });
    const [inactive, networksInactive, networksActive, existingVolumes, volumeBytes, efiImages, capabilitiesXml] =
      await Promise.all([
        readDefinitions(texts, "guest", needed.domains.inactive),
        readDefinitions(texts, "network", needed.networks.inactive),
        hypervisor.networkXml(needed.networks.active, "active"),
        hypervisor.existingVolumes(needed.volumes),
        hypervisor.volumeBytes(needed.volumes),
        hypervisor.efiImages(needed.images),
        needed.capabilities ? hypervisor.capabilitiesXml() : undefined,
      ]);
    const requests = await readRequests(hypervisor, needed.requests);
    const definitions = await findKnowledge({
      ...texts,
      inactive: { guest: inactive.texts, network: networksInactive.texts },
      identitySeed: settings.identitySeed,
      scsiReservations: settings.scsiReservations,
      mayNormalize: !this.#init.dryRun,
    });
    const changed = needed.domains.active.filter((name) => !definitions.unchanged.has(name));
    const active = await hypervisor.domainXml(changed, "active", { fresh: inactive.changing });
    const planWith = (revertObstacles: ReadonlyMap<string, string>) =>
      planIncrementally({
        promises,
        ownership,
        observation,
        xml: {
          domains: xmlTexts(inactive, active),
          networks: xmlTexts(networksInactive, networksActive),
          existingVolumes,
          volumeBytes,
          efiImages,
          requests,
          definitions,
          revertObstacles,
        },
        ...(capabilitiesXml !== undefined && { capabilitiesXml }),
        settings,
        cache: this.#deps.caches.of(hypervisor.uri),
      });
    const first = await runInSlices(planWith(new Map()));
    const obstacles = await findRevertObstacles(first, inactive.texts, hypervisor.uri, this.#deps.config);
    const planned = obstacles.size === 0 ? first : await runInSlices(planWith(obstacles));
    const redacted = new Set([...(inactive.redacted ?? []), ...(active.redacted ?? [])]);
    const found = { observation, definitions, guest: inactive.texts, network: networksInactive.texts };
    return { planned, redacted, found, violations: checkPlan(planned, { ownership, promises, observation }) };
  }
}

/**
 * The guests that this host neither has nor may start, so that no step can concern them. The observation is that of
 * this run. A name with several promises is left to the planner, which reports their conflict.
 */
function guestsElsewhere(
  promises: readonly EnvironmentPromise[],
  ownership: OwnershipMap,
  { domains }: Observation,
): ReadonlySet<GuestPromise> {
  const planned = new Set(domains.map(({ name }) => name));
  const absent = new Map<string, GuestPromise>();
  for (const promise of promises) {
    if (promise.kind !== "guest" || planned.has(promise.name)) continue;
    const isElsewhere = ownership.get(promise.name)?.kind === "elsewhere" && !isManagedType(promise.type);
    if (absent.delete(promise.name) || !isElsewhere) planned.add(promise.name);
    else absent.set(promise.name, promise);
  }
  return new Set(absent.values());
}

async function readRequests(hypervisor: Hypervisor, requests: ReadonlyMap<string, string>) {
  return new Map(
    await Promise.all(
      [...requests].map(async ([name, text]) => [name, await hypervisor.readDefinition(text)] as const),
    ),
  );
}

function soleOwnership(promises: readonly EnvironmentPromise[]): ReadonlyMap<string, Ownership> {
  return new Map(promises.filter(({ kind }) => kind === "guest").map(({ name }) => [name, { kind: "sole" }]));
}

/** A refusal of either definition counts for both, so that nothing is planned from partial data. */
function xmlTexts(inactive: XmlResults, active: XmlResults): XmlTexts {
  return {
    inactive: inactive.texts,
    active: active.texts,
    refused: new Map([...active.refused, ...inactive.refused]),
    redacted: new Set([...(active.redacted ?? []), ...(inactive.redacted ?? [])]),
  };
}

/** Redefining a guest from redacted XML would remove its passwords and open its display to every user. */
function failIfRedacted(item: PromisePlan, redacted: ReadonlySet<string>): PromisePlan {
  const { name } = item.promise;
  if (!redacted.has(name) || item.steps.every(({ kind }) => kind !== "define-domain")) return item;
  const message = `The passwords in the definition of ${name} could not be read, so it was not defined. The next convergence run tries again.`;
  return { ...item, steps: [], failure: { code: "XML_NOT_FETCHED", message }, outcomeWithoutSteps: "failed" };
}

function plannerSettings(config: BerthConfig): PlannerSettings {
  const { shutdownTimeoutMs, notOwnedState, identitySeed, uris } = config;
  const [, datastore] = /[?&]datastore=([^&]+)/.exec(uris.esx ?? "") ?? [];
  return {
    ...defaultPlannerSettings,
    shutdownTimeoutMs,
    notOwnedState,
    identitySeed,
    scsiReservations: config.scsiReservations,
    volumeDirectory: config.volumeDir,
    ...(datastore === undefined ? {} : { datastore: decodeURIComponent(datastore) }),
  };
}
