import { type ComparisonCache, writeXml } from "@berth/domain-xml";
import { type EnvironmentPromise, isActive, type Ownership } from "@berth/model";
import {
  appliedAfter,
  defaultPlannerSettings,
  type FetchedXml,
  neededXml,
  needsGuestCooperation,
  type Plan,
  type PlannerSettings,
  plan,
  withSync,
} from "@berth/planner";
import { capabilitiesXml } from "./capabilities.ts";
import type { LibvirtModel } from "./libvirt-model.ts";

export interface Pass {
  readonly promises: readonly EnvironmentPromise[];
  readonly ownership: ReadonlyMap<string, Ownership>;
  readonly settings?: PlannerSettings;
  readonly cache?: ComparisonCache;
  /** Errors by name, for guests and networks whose XML the hypervisor refuses to return. */
  readonly refused?: ReadonlyMap<string, string>;
}

export function planPass(model: LibvirtModel, pass: Pass): Plan {
  const observation = model.observe();
  const settings = pass.settings ?? defaultPlannerSettings;
  const { promises, ownership } = pass;
  const needed = neededXml({ promises, ownership, observation, settings });
  return plan({
    promises,
    ownership,
    observation,
    xml: { ...withRefusals(model.fetch(needed), pass.refused ?? new Map()), definitions: model.knowledge(promises) },
    ...(needed.capabilities ? { capabilitiesXml } : {}),
    settings,
    ...(pass.cache === undefined ? {} : { cache: pass.cache }),
  });
}

function withRefusals(xml: FetchedXml, refused: ReadonlyMap<string, string>): FetchedXml {
  return { ...xml, domains: { ...xml.domains, refused }, networks: { ...xml.networks, refused } };
}

/** Performs all steps that are not withheld, and records the applied definitions, as the agent does. */
export function performPlan(model: LibvirtModel, made: Plan): void {
  const { domains } = model.observe();
  for (const item of made.items) {
    if (item.withheld !== undefined || item.failure !== undefined) continue;
    const { kind, name } = item.promise;
    const objects = kind === "guest" ? model.domains : model.networks;
    const [object, seen] = [objects.get(name), domains.find((domain) => domain.name === name)];
    const before = object?.inactive ?? object?.active;
    const runs = kind === "guest" ? seen !== undefined && isActive(seen.state) : object?.active !== undefined;
    const asked: Record<string, string> = {};
    for (const step of item.steps) {
      const refusal = model.attempt(step);
      const why = refusal ?? (needsGuestCooperation(step) ? "not there yet" : undefined);
      if (step.asks !== undefined && why !== undefined) asked[step.asks] = why;
      else if (refusal !== undefined) throw new Error(refusal);
    }
    const now = objects.get(name)?.inactive;
    if (now === undefined) continue;
    const uuid = /<uuid>([^<]+)/.exec(writeXml(now))?.[1] ?? "";
    const next = appliedAfter({
      item,
      done: new Set(item.steps.map((step) => step.kind)),
      known: model.applied.get(`${kind} ${name}`),
      before: before && writeXml(before),
      now: writeXml(now),
      run: runs ? -1 : undefined,
      asked,
    });
    if (next !== undefined) model.applied.set(`${kind} ${name}`, withSync(item.promise, uuid, next));
  }
}
