import type { JobProgress } from "./job-schema.ts";

/** An estimate from a shorter time would mostly measure caches. */
const observedMinMs = 5_000;

/** Returns a function that adds the remaining time to each report, from the pace since its activity began. */
export function progressEstimator(nowMs = () => performance.now()) {
  let first: { readonly fraction: number; readonly activity: string | undefined; readonly atMs: number } | undefined;
  return (fraction: number, activity?: string): JobProgress => {
    if (first === undefined || first.activity !== activity || fraction < first.fraction)
      first = { fraction, activity, atMs: nowMs() };
    const [observedMs, done] = [nowMs() - first.atMs, fraction - first.fraction];
    const isKnown = observedMs >= observedMinMs && done > 0;
    return {
      fraction,
      activity,
      ...(isKnown && { secondsLeft: Math.round((observedMs * (1 - fraction)) / done / 1000) }),
    };
  };
}
