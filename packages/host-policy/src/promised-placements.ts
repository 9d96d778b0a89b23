/** A promise's placement and start order rules in the protocol's terms. Computed once per policy. */
import { hash } from "node:crypto";
import type { PromisedGuest } from "@berth/claims";
import { type EnvironmentPromise, type GuestPromise, isManagedType } from "@berth/model";
import { dependenciesOf } from "@berth/policy";
import { placementKey } from "./placement-key.ts";
import type { PolicyInForce } from "./policy-in-force.ts";
import { originalOf } from "./unchanged-promises.ts";

type PlacementRules = Pick<PromisedGuest, "wishes" | "preferred" | "up" | "after" | "definition">;
type RulesByPromise = ReadonlyMap<GuestPromise, PlacementRules>;

const cache = new WeakMap<PolicyInForce["promises"], RulesByPromise>();
/** The rules that depend on no other promise. */
const ownRules = new WeakMap<GuestPromise, PlacementRules>();

/** Includes guests that are promised only on other hosts, so that every host makes the same plan. */
export function promisedPlacements({ promises, guarded }: Pick<PolicyInForce, "promises" | "guarded">): RulesByPromise {
  const rules = cache.get(promises) ?? computeRules([...promises, ...guarded]);
  cache.set(promises, rules);
  return rules;
}

function isToRun({ kind, state, action }: EnvironmentPromise): boolean {
  return kind === "guest" && (state === "create" || state === "running") && action.policy === "fix";
}

function computeRules(all: readonly EnvironmentPromise[]): RulesByPromise {
  const enforced = dependenciesOf(all).filter(({ promise, isCircle }) => !isCircle && isToRun(promise));
  const byPromise = Map.groupBy(enforced, ({ promise }) => promise);
  const rules = new Map<GuestPromise, PlacementRules>();
  for (const promise of all) {
    if (promise.kind !== "guest") continue;
    const after = new Set(byPromise.get(promise)?.flatMap(({ on }) => on.filter(isToRun).map(({ name }) => name)));
    const own = ownRules.get(originalOf(promise)) ?? { ...tagsOf(promise), definition: digestOf(promise) };
    ownRules.set(originalOf(promise), own);
    rules.set(promise, after.size > 0 ? { ...own, after: [...after] } : own);
  }
  return rules;
}

function tagsOf({ placement = {}, type }: GuestPromise): PlacementRules {
  const { prefer, preferred, up, agentTimeoutSeconds: _, shutdownTimeoutSeconds: __, ...rest } = placement;
  const wishes = { ...rest, ...(prefer && { prefer: prefer.map(placementKey) }) };
  return {
    ...(Object.keys(wishes).length > 0 && { wishes }),
    ...(preferred && { preferred: preferred.map(placementKey) }),
    ...(typeof up === "number" && { up: up * 1_000 }),
    ...(up === "agent" && !isManagedType(type) && { up }),
  };
}

/** Source positions are excluded, so that moving a promise within its file changes nothing. */
function digestOf({ type, resources: { spec, ...sizes }, interface: nic }: GuestPromise): string {
  return hash("sha256", `${JSON.stringify([type, sizes, nic])}${spec?.xml ?? ""}`, "base64").slice(0, 12);
}
