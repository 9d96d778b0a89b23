/**
 * Caches a value derived from a snapshot for as long as the snapshot exists. Snapshots are immutable, and one response
 * derives several views from the same one.
 */
export function memoizePerSnapshot<From extends object, Found>(workOut: (from: From) => Found): (from: From) => Found {
  const worked = new WeakMap<From, Found>();
  return (from) => {
    if (!worked.has(from)) worked.set(from, workOut(from));
    return worked.get(from) as Found;
  };
}
