import type { EnvironmentPromise } from "@berth/model";

/** Returns the guests whose promises are new or differ. Undefined if a network differs, which any guest may use. */
export function changedGuests(
  before: readonly EnvironmentPromise[],
  after: readonly EnvironmentPromise[],
): readonly string[] | undefined {
  const isNetwork = ({ kind }: EnvironmentPromise) => kind === "network";
  if (!isSameApartFromPositions(before.filter(isNetwork), after.filter(isNetwork))) return undefined;
  const earlier = new Map(before.filter((promise) => !isNetwork(promise)).map((promise) => [promise.name, promise]));
  return after
    .filter((promise) => !isNetwork(promise) && !isSameApartFromPositions(earlier.get(promise.name), promise))
    .map(({ name }) => name);
}

/** Each push has another directory, so all positions change. Promises are plain data. */
function isSameApartFromPositions(a: unknown, b: unknown): boolean {
  if (!isObject(a) || !isObject(b)) return a === b;
  if ("line" in a && "column" in a) return true;
  const keys = Object.keys(a);
  return keys.length === Object.keys(b).length && keys.every((key) => isSameApartFromPositions(a[key], b[key]));
}

function isObject(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === "object" && value !== null;
}
