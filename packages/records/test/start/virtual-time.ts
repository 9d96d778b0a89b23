import { type Outcome, run, type Task, type Timers, unwrap } from "../../src/task.ts";

export function virtualTime() {
  let nowMs = 0;
  const pending = new Set<{ readonly atMs: number; readonly work: () => void }>();
  const timers: Timers = {
    nowMs: () => nowMs,
    after(ms, work) {
      const timer = { atMs: nowMs + ms, work };
      pending.add(timer);
      return () => void pending.delete(timer);
    },
  };
  const advance = (ms: number): void => {
    const endMs = nowMs + ms;
    for (;;) {
      const [next] = [...pending].filter(({ atMs }) => atMs <= endMs).sort((a, b) => a.atMs - b.atMs);
      if (next === undefined) break;
      pending.delete(next);
      nowMs = next.atMs;
      next.work();
    }
    nowMs = endMs;
  };
  /** Advances the time until the task has ended. */
  const finish = <Value>(task: Task<Value>): Value => {
    const outcomes: Outcome<Value>[] = [];
    run(task, (outcome) => outcomes.push(outcome));
    for (let ms = 0; outcomes.length === 0 && ms < 10_000; ms += 1) advance(1);
    return unwrap(outcomes[0] ?? { ok: false, error: new Error("the task has not ended") });
  };
  return { timers, advance, finish };
}
