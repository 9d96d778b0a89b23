/** Snapshots are immutable, and one response derives several views from the same one. */
export function memoizePerSnapshot<From extends object, Result>(
  compute: (from: From) => Result,
): (from: From) => Result {
  const cache = new WeakMap<From, Result>();
  return (from) => {
    if (!cache.has(from)) cache.set(from, compute(from));
    return cache.get(from) as Result;
  };
}
