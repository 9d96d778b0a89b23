import { setTimeout as delay } from "node:timers/promises";
import { StepDelayed } from "@berth/records/jobs/job-turn";

/** @throws StepDelayed with `why` if the condition does not hold in time */
export async function until(
  why: string,
  limitMs: number,
  signal: AbortSignal,
  holds: () => Promise<boolean> | boolean,
) {
  for (const endMs = performance.now() + limitMs; !(await holds()); await delay(100, undefined, { signal }))
    if (performance.now() > endMs) throw new StepDelayed(why);
}
