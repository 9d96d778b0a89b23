import type { Hypervisor } from "@berth/drivers/hypervisor";
import { isActive, type Observation, type ObservedDomain, type ObservedNetwork } from "@berth/model";
import {
  type AppliedDefinition,
  appliedAfter,
  type DefinitionRecords,
  type PromisePlan,
  type Step,
  withSync,
} from "@berth/planner";
import type { AppliedDefinitions } from "../guests/definitions/applied-definitions.ts";
import type { ItemResult } from "./plan-execution.ts";

export interface AppliedRequest {
  readonly hypervisor: Hypervisor;
  readonly applied: AppliedDefinitions;
  readonly items: readonly PromisePlan[];
  readonly results: ReadonlyMap<PromisePlan, ItemResult>;
  /** Guests whose passwords the hypervisor withheld, so that the definitions read are incomplete. */
  readonly redacted: ReadonlySet<string>;
  readonly observation: Observation;
  readonly definitions: { readonly domains: DefinitionRecords; readonly networks: DefinitionRecords };
  /** `guest` and `network` hold the inactive definitions from before the convergence run, by name. */
  readonly guest: ReadonlyMap<string, string>;
  readonly network: ReadonlyMap<string, string>;
}

/** @throws AgentError STATE_FILE_UNAVAILABLE, or if the connection to the hypervisor is lost */
export async function rememberApplied(request: AppliedRequest): Promise<void> {
  const { applied, items, observation } = request;
  const domains = new Map(observation.domains.map((domain) => [domain.name, domain]));
  const networks = new Map(observation.networks.map((network) => [network.name, network]));
  const changed = items.filter((item) => !isUnchanged(item, request));
  for (const { goal, promise } of changed) {
    const gone = goal === "deleted" ? (promise.kind === "guest" ? domains : networks).get(promise.name) : undefined;
    if (gone !== undefined) applied.forget(gone.uuid);
  }
  const settled = changed.filter((item) => isSettled(item, request));
  for (let first = 0; first < settled.length; first += batchSize) {
    await rememberBatch(request, settled.slice(first, first + batchSize), { domains, networks });
  }
}

/** Keeps the definitions of a whole new fleet from being in memory at once. */
const batchSize = 256;

interface Observed {
  readonly domains: ReadonlyMap<string, ObservedDomain>;
  readonly networks: ReadonlyMap<string, ObservedNetwork>;
}

async function rememberBatch(
  request: AppliedRequest,
  settled: readonly PromisePlan[],
  { domains, networks }: Observed,
): Promise<void> {
  const fresh = await readBack(request, settled);
  for (const item of settled) {
    const { kind, name } = item.promise;
    const before = request[kind].get(name);
    const now = fresh.get(item) ?? (isDefined(item, request) ? undefined : before);
    const uuid = /<uuid>\s*([^<\s]+)/.exec(now ?? "")?.[1];
    if (now === undefined || uuid === undefined) continue;
    const domain = kind === "guest" ? domains.get(name) : undefined;
    const runs = domain === undefined ? networks.get(name)?.active === true : isActive(domain.state);
    const result = request.results.get(item);
    const done = new Set(result?.steps.flatMap(({ step, result: end }) => (end === "done" ? [step.kind] : [])));
    const run = runs ? (domain?.run ?? -1) : undefined;
    const known = knownOf(request, item);
    const next = appliedAfter({ item, done, known, before, now, run, asked: result?.asked ?? {} });
    if (next !== undefined) request.applied.put(uuid, withSync(item.promise, uuid, next));
  }
}

/** The common case: no step was planned, and the policy text and the definition match the stored ones. */
function isUnchanged(item: PromisePlan, request: AppliedRequest): boolean {
  if (item.steps.length > 0) return false;
  if (item.inForce === undefined) return true;
  const known = knownOf(request, item);
  const { kind, name } = item.promise;
  return known?.stated === item.inForce && known.applied === request[kind].get(name) && known.running === undefined;
}

function knownOf({ definitions }: AppliedRequest, { promise }: PromisePlan): AppliedDefinition | undefined {
  return (promise.kind === "guest" ? definitions.domains : definitions.networks).applied.get(promise.name);
}

/** Whether the definition is the planned one. A guest that fails to start still has its new definition. */
function isSettled(item: PromisePlan, { results, redacted }: AppliedRequest): boolean {
  const result = results.get(item);
  if (item.inForce === undefined || item.withheld !== undefined || item.failure !== undefined) return false;
  if (redacted.has(item.promise.name) || (item.steps.length > 0 && result === undefined)) return false;
  const done = new Set(result?.steps.flatMap(({ step, result: end }) => (end === "done" ? [step] : [])));
  const mustBeDone = ({ kind }: Step) => kind.startsWith("define-") || kind === "update-network";
  return item.steps.every((step) => !mustBeDone(step) || done.has(step));
}

function isDefined(item: PromisePlan, { results }: AppliedRequest): boolean {
  return results.get(item)?.steps.some(({ step }) => step.kind.startsWith("define-")) === true;
}

async function readBack(request: AppliedRequest, settled: readonly PromisePlan[]) {
  const { hypervisor } = request;
  const defined = settled.filter((item) => isDefined(item, request));
  const namesOf = (kind: "guest" | "network") =>
    defined.flatMap(({ promise }) => (promise.kind === kind ? [promise.name] : []));
  const [guests, networks] = await Promise.all([
    hypervisor.domainXml(namesOf("guest"), "inactive"),
    hypervisor.networkXml(namesOf("network"), "inactive"),
  ]);
  return new Map(
    defined.flatMap((item) => {
      const { texts, redacted } = item.promise.kind === "guest" ? guests : networks;
      const xml = redacted?.has(item.promise.name) === true ? undefined : texts.get(item.promise.name);
      return xml === undefined ? [] : [[item, xml] as const];
    }),
  );
}
