/** Resolves `depends_on` between guests and networks. The handle of a promise that iterates covers all its guests. */
import type { Diagnostic, EnvironmentPromise } from "@berth/model";

export interface Dependency {
  readonly promise: EnvironmentPromise;
  readonly handle: string;
  readonly on: readonly EnvironmentPromise[];
  readonly isCircle: boolean;
}

export function dependenciesOf(promises: readonly EnvironmentPromise[]): readonly Dependency[] {
  const dependent = promises.filter(({ dependsOn }) => dependsOn.length > 0);
  if (dependent.length === 0) return [];
  const byHandle = new Map(promises.map(({ handle }) => [handle, [] as EnvironmentPromise[]]));
  for (const promise of promises) byHandle.get(promise.handle)?.push(promise);
  const needs = new Map([...byHandle].map(([handle, all]) => [handle, new Set(all.flatMap((p) => p.dependsOn))]));
  const needed = new Set(dependent.flatMap(({ dependsOn }) => dependsOn));
  const leadsTo = (from: string, to: string): boolean => {
    const reached = new Set([from]);
    for (const handle of reached) for (const next of needs.get(handle) ?? []) reached.add(next);
    return reached.has(to);
  };
  return dependent.flatMap((promise) =>
    promise.dependsOn.map((handle) => {
      const isCircle = promise.handle !== undefined && needed.has(promise.handle) && leadsTo(handle, promise.handle);
      return { promise, handle, on: byHandle.get(handle) ?? [], isCircle };
    }),
  );
}

/** `guarded` promises apply only to other hosts. `unhandled` has the handles of promises left to cf-agent. */
export function dependencyFindings(
  promises: readonly EnvironmentPromise[],
  guarded: readonly EnvironmentPromise[],
  unhandled: { has(handle: string): boolean },
): readonly Diagnostic[] {
  const elsewhere = new Set(guarded);
  const found = new Map<string, Diagnostic>();
  for (const dependency of dependenciesOf([...promises, ...guarded])) {
    const { promise, handle } = dependency;
    const fault = elsewhere.has(promise) || unhandled.has(handle) ? undefined : faultOf(dependency, elsewhere);
    if (fault === undefined) continue;
    const [severity, code, what] = fault;
    const { name, position } = promise;
    const key = JSON.stringify([position, handle]);
    const message = `${name} depends on the handle ${JSON.stringify(handle)}, which ${what}`;
    if (!found.has(key)) found.set(key, { severity, code, message, position });
  }
  return [...found.values()];
}

function faultOf({ on, isCircle }: Dependency, elsewhere: ReadonlySet<EnvironmentPromise>) {
  if (on.length === 0) return ["warning", "POLICY_UNKNOWN_HANDLE", "no promise on this host has"] as const;
  if (isCircle)
    return [
      "warning",
      "POLICY_DEPENDS_IN_CIRCLE",
      "depends on it in turn: a fleet starts them in any order, and a single host never starts them; remove one depends_on",
    ] as const;
  if (!on.every((other) => elsewhere.has(other))) return undefined;
  return [
    "info",
    "POLICY_UNKNOWN_HANDLE",
    "is promised on other hosts only: a fleet waits for it, and a single host skips this promise",
  ] as const;
}
