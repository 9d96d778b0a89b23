import type { HoldTimer } from "@berth/claims";

/** The real timer for `claims`, which has none of its own. */
export const processTimer: HoldTimer = {
  nowMs: () => performance.now(),
  after: (ms, work) => {
    const waiting = setTimeout(work, ms);
    return () => clearTimeout(waiting);
  },
};
