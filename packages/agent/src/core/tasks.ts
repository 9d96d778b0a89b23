/** Connects the tasks of `@berth/records` to promises and real timers. */
import { Refusal } from "@berth/records/refusal";
import { call, run, type Task, type Timers } from "@berth/records/task";
import { AgentError, conditionOf } from "@berth/runtime/agent-error";

/** These timers do not keep the process alive. */
export const realTimers: Timers = {
  nowMs: () => performance.now(),
  after(ms, work) {
    const timer = setTimeout(work, ms).unref();
    return () => clearTimeout(timer);
  },
};

export function taskOf<Value>(begin: () => Promise<Value>): Task<Value> {
  return call((done) => {
    void begin().then(
      (value) => done({ ok: true, value }),
      (error: unknown) => done({ ok: false, error }),
    );
  });
}

export function promiseOf<Value>(task: Task<Value>): Promise<Value> {
  return new Promise((resolve, reject) =>
    run(task, (outcome) => {
      if (outcome.ok) resolve(outcome.value);
      else if (!(outcome.error instanceof Refusal)) reject(outcome.error);
      else reject(new AgentError("REFUSED", outcome.error.message, { condition: conditionOf(outcome.error) }));
    }),
  );
}
