/** A snapshot never changes, and one answer looks at it from several sides: what follows from it is kept for as long as it is. */
export function memoizePerSnapshot<From extends object, Found>(workOut: (from: From) => Found): (from: From) => Found {
  const worked = new WeakMap<From, Found>();
  return (from) => {
    if (!worked.has(from)) worked.set(from, workOut(from));
    return worked.get(from) as Found;
  };
}
