import type { HoldTimer } from "@berth/claims";

/** This process's own time, for what `claims` leaves to the place that it runs in. */
export const processTimer: HoldTimer = {
  nowMs: () => performance.now(),
  after: (ms, work) => {
    const waiting = setTimeout(work, ms);
    return () => clearTimeout(waiting);
  },
};
