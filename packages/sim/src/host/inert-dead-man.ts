import type { DeadManCore } from "./builds.ts";

/** A dead-man that sends heartbeats and does nothing else, for the mutant that shows why the dead-man is needed. */
export function inertDeadMan(): DeadManCore {
  let nextWakeMs = 0;
  return {
    frozen: [],
    step: (_event, now) => {
      nextWakeMs = now.bootMs + 100;
    },
    takeReady: () => ({ act: [], feedWatchdog: true, notes: [], nextWakeMs }),
  };
}
