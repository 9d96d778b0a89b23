const stepMaxMs = 250;
const stepsMin = 4;
/** Limit on how far event loop delays can extend a timeout: the protocol abandons an action at 60 s. */
const extendedMaxMs = 30_000;

/**
 * A timeout for the response of another process. It counts down in steps, which omits delays of this event loop: the
 * response may have been waiting all that time. Cancel it with `clearInterval`.
 */
export function setAwakeTimeout(onExpired: () => void, ms: number): NodeJS.Timeout {
  const lastMs = performance.now() + Math.max(ms, extendedMaxMs);
  let steps = Math.max(stepsMin, Math.ceil(ms / stepMaxMs));
  const timer = setInterval(
    () => {
      steps -= 1;
      if (steps > 0 && performance.now() < lastMs) return;
      clearInterval(timer);
      onExpired();
    },
    Math.ceil(ms / steps),
  );
  return timer;
}
