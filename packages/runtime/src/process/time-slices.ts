/** Length of a time slice: a hundredth of the delay that a lease tolerates. */
const sliceMs = 10;

export async function runInSlices<Result>(work: Generator<unknown, Result>): Promise<Result> {
  let began = performance.now();
  for (;;) {
    const pause = work.next();
    if (pause.done) return pause.value;
    if (performance.now() - began < sliceMs) continue;
    await new Promise(setImmediate);
    began = performance.now();
  }
}

export function mapInSlices<Item, Result>(items: readonly Item[], each: (item: Item) => Result): Promise<Result[]> {
  function* all() {
    const results: Result[] = [];
    for (const item of items) yield results.push(each(item));
    return results;
  }
  return runInSlices(all());
}
