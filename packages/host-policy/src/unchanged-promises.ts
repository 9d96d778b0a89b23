/**
 * Recognizes the promises that a new policy repeats. Each push has another directory, an edit shifts lines and an
 * import renames its bundle, so the location of a promise is no part of its identity. Promises stay immutable, because
 * a policy that is only previewed must not change the positions of the one in force.
 */
import type { EnvironmentPromise, GuestPromise } from "@berth/model";

const originals = new WeakMap<EnvironmentPromise, EnvironmentPromise>();

/** The first of the promises that differ only in their location. It is the key of whatever is cached for a promise. */
export function originalOf<Kind extends EnvironmentPromise>(promise: Kind): Kind {
  return (originals.get(promise) as Kind | undefined) ?? promise;
}

/** Returns the earlier promise at the new one's location, or undefined if anything else differs. */
export function carriedOver(earlier: GuestPromise | undefined, promise: GuestPromise): GuestPromise | undefined {
  if (earlier === undefined || !isSamePromise(earlier, promise)) return undefined;
  const { position, bundle } = promise;
  const { resources } = earlier;
  // The XML stays the same string, so that it is kept once and compared by reference.
  const spec = resources.spec && promise.resources.spec && { ...promise.resources.spec, xml: resources.spec.xml };
  const moved = { ...earlier, position, bundle, resources: spec === undefined ? resources : { ...resources, spec } };
  originals.set(moved, originalOf(earlier));
  return moved;
}

export function isSamePromise(a: EnvironmentPromise | undefined, b: EnvironmentPromise): boolean {
  return a !== undefined && (originalOf(a) === originalOf(b) || isSameContent(a, b, promiseLocation));
}

/** Marks the fields that only say where something is written. */
interface Location {
  readonly [field: string]: true | Location;
}

const promiseLocation: Location = { position: true, bundle: true, resources: { spec: { position: true, path: true } } };

/** Promises are plain data. */
function isSameContent(a: unknown, b: unknown, location: Location | undefined): boolean {
  if (typeof a !== "object" || typeof b !== "object" || a === null || b === null) return false;
  const keys = Object.keys(a);
  if (keys.length !== Object.keys(b).length) return false;
  for (const key of keys) {
    const [left, right, inner] = [Reflect.get(a, key), Reflect.get(b, key), location?.[key]];
    if (!(key in b) || (left !== right && inner !== true && !isSameContent(left, right, inner))) return false;
  }
  return true;
}
