import { Session } from "node:inspector";

/** How often the functions of each name were called. Node's own modules are left out. */
export type Calls = Readonly<Record<string, number>>;

/** Counts the calls of this thread. V8 counts only in code that it compiles after the counter was created. */
export class CallCounter {
  readonly #session = new Session();

  constructor() {
    this.#session.connect();
    this.#session.post("Profiler.enable");
    this.#session.post("Profiler.startPreciseCoverage", { callCount: true, detailed: false });
  }

  /** Returns the calls since the previous time. A session on its own thread responds synchronously. */
  take(): Calls {
    const calls = new Map<string, number>();
    this.#session.post("Profiler.takePreciseCoverage", (error, response) => {
      if (error !== null) throw error;
      for (const { url, functions } of response.result)
        if (url.startsWith("file:") && !/\/call-(?:counter|probe)\.ts$/.test(url))
          for (const { functionName, ranges } of functions)
            if (ranges[0]?.count) calls.set(functionName, (calls.get(functionName) ?? 0) + ranges[0].count);
    });
    return Object.fromEntries(calls);
  }
}

export function addCalls(a: Calls, b: Calls): Calls {
  const sums = new Map(Object.entries(a));
  for (const [name, count] of Object.entries(b)) sums.set(name, (sums.get(name) ?? 0) + count);
  return Object.fromEntries(sums);
}

export function totalOf(calls: Calls): number {
  return Object.values(calls).reduce((sum, count) => sum + count, 0);
}
