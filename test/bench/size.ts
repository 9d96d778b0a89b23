/** `tiny` only shows that a benchmark still works, and none of its results is judged. */
export type Size = "tiny" | "quick" | "full";

export function bySize<Value>(size: Size, tiny: Value, quick: Value, full: Value): Value {
  return { tiny, quick, full }[size];
}
