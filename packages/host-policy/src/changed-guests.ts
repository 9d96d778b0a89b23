import type { EnvironmentPromise } from "@berth/model";
import { isSamePromise } from "./unchanged-promises.ts";

/** Returns the guests whose promises are new or differ. Undefined if a network differs, which any guest may use. */
export function changedGuests(
  before: readonly EnvironmentPromise[],
  after: readonly EnvironmentPromise[],
): readonly string[] | undefined {
  const isNetwork = ({ kind }: EnvironmentPromise) => kind === "network";
  const [had, has] = [before.filter(isNetwork), after.filter(isNetwork)];
  if (had.length !== has.length || !has.every((network, index) => isSamePromise(had[index], network))) return undefined;
  const earlier = new Map<string, EnvironmentPromise>();
  for (const promise of before) if (promise.kind === "guest") earlier.set(promise.name, promise);
  return after
    .filter((promise) => promise.kind === "guest" && !isSamePromise(earlier.get(promise.name), promise))
    .map(({ name }) => name);
}
