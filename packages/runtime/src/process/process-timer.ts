import type { BatchTimer } from "@berth/claims";

/** The real timer for the `claims` package, which does no I/O itself. */
export const processTimer: BatchTimer = {
  nowMs: () => performance.now(),
  after: (ms, work) => {
    const waiting = setTimeout(work, ms);
    return () => clearTimeout(waiting);
  },
};
