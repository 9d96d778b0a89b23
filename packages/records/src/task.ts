/**
 * A task is a sequence of steps that waits for ports in between. It is a generator, because a promise would continue on
 * the event loop, which the simulator does not control. A task runs only within a call to it or a port's callback, so
 * the same responses in the same order always have the same effect.
 */

export type Outcome<Value> =
  | { readonly ok: true; readonly value: Value }
  | { readonly ok: false; readonly error: unknown };

/** Begins an operation. It calls `done` at most once, immediately or later. */
export type Call<Value> = (done: (outcome: Outcome<Value>) => void) => void;

/** Does nothing until it is passed to `run` or to `yield*`. */
export type Task<Value = void> = Generator<Call<unknown>, Value, unknown>;

export interface Timers {
  /** A monotonic clock. */
  nowMs(): number;
  /** @returns a function that cancels the timer */
  after(ms: number, work: () => void): () => void;
}

export function* call<Value>(begin: Call<Value>): Task<Value> {
  return (yield begin) as Value;
}

/** Waits for an operation that cannot fail. */
export function response<Value = void>(begin: (respond: (value: Value) => void) => void): Task<Value> {
  return call((done) => begin((value) => done({ ok: true, value })));
}

/** A task for a port that has its result without waiting. */
export function immediately<Value>(work: () => Value): Task<Value> {
  return response((respond) => respond(work()));
}

export function sleep(timers: Pick<Timers, "after">, ms: number): Task {
  return response((respond) => void timers.after(ms, respond));
}

/** Runs a task until it has to wait. Without `done`, a failure is a bug and is thrown. */
export function run<Value>(task: Task<Value>, done: (outcome: Outcome<Value>) => void = unwrap): void {
  const advance = (first: Outcome<unknown>): void => {
    // A loop instead of recursion, so that many immediate responses cannot exhaust the stack.
    for (let next: Outcome<unknown> | undefined = first; next !== undefined; ) {
      let step: IteratorResult<Call<unknown>, Value>;
      try {
        step = next.ok ? task.next(next.value) : task.throw(next.error);
      } catch (error) {
        done({ ok: false, error });
        return;
      }
      if (step.done === true) {
        done({ ok: true, value: step.value });
        return;
      }
      next = begin(step.value, advance);
    }
  };
  advance({ ok: true, value: undefined });
}

/** Returns the outcome if the call has one immediately. Otherwise `later` receives it. */
function begin(operation: Call<unknown>, later: (outcome: Outcome<unknown>) => void): Outcome<unknown> | undefined {
  let immediate: Outcome<unknown> | undefined;
  let hasReturned = false;
  try {
    operation((outcome) => {
      if (hasReturned) later(outcome);
      else immediate = outcome;
    });
  } catch (error) {
    return { ok: false, error };
  }
  hasReturned = true;
  return immediate;
}

export function unwrap<Value>(outcome: Outcome<Value>): Value {
  if (outcome.ok) return outcome.value;
  throw outcome.error;
}

export function* attempt<Value>(task: Task<Value>): Task<Outcome<Value>> {
  try {
    return { ok: true, value: yield* task };
  } catch (error) {
    return { ok: false, error };
  }
}

type Values<Tasks> = { -readonly [Index in keyof Tasks]: Tasks[Index] extends Task<infer Value> ? Value : never };

/** Runs tasks concurrently and waits for all of them, even after a failure. Throws the error of the first in order. */
export function* all<const Tasks extends readonly Task<unknown>[]>(tasks: Tasks): Task<Values<Tasks>> {
  const outcomes: Outcome<unknown>[] = [];
  let running = tasks.length;
  if (running > 0)
    yield* response((respond) => {
      for (const [index, task] of tasks.entries())
        run(task, (outcome) => {
          outcomes[index] = outcome;
          running -= 1;
          if (running === 0) respond();
        });
    });
  return outcomes.map(unwrap) as Values<Tasks>;
}

/** Waits until the task has ended or failed, but no longer than `ms`. The task then continues on its own. */
export function within(timers: Pick<Timers, "after">, ms: number, task: Task<unknown>): Task {
  return response((respond) => {
    let isWaiting = true;
    const end = (): void => {
      if (!isWaiting) return;
      isWaiting = false;
      respond();
    };
    const cancel = timers.after(ms, end);
    run(task, () => {
      cancel();
      end();
    });
  });
}

/** Runs the tasks of each key one at a time, in the order in which they arrive. */
export class TaskQueues<Key> {
  readonly #waiting = new Map<Key, (() => void)[]>();

  /** Whether a task of this key is running. */
  has(key: Key): boolean {
    return this.#waiting.has(key);
  }

  *inTurn<Value>(key: Key, task: Task<Value>): Task<Value> {
    const ahead = this.#waiting.get(key);
    const waiting = ahead ?? [];
    if (ahead === undefined) this.#waiting.set(key, waiting);
    else yield* response((respond) => void waiting.push(respond));
    try {
      return yield* task;
    } finally {
      const next = waiting.shift();
      if (next === undefined) this.#waiting.delete(key);
      else next();
    }
  }
}
