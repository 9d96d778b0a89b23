/** Limits on a wait, which ends at the deadline or on abort, whichever comes first. */
export interface Patience {
  readonly signal?: AbortSignal | undefined;
  /** Timeout in milliseconds. `Infinity` or undefined means no timeout. */
  readonly deadlineMs?: number | undefined;
}

/** Largest delay that `setTimeout` supports, about 24 days. A longer delay would fire immediately. */
const timerMaximumMs = 2 ** 31 - 1;

/**
 * Calls `giveUp` asynchronously on timeout or abort. The caller must itself check for a signal that is already aborted,
 * since that fires no event.
 * @returns a function that cancels both the timer and the abort listener
 */
export function onTimeoutOrAbort(waitOptions: Patience, giveUp: (code: "ABORTED" | "DEADLINE") => void): () => void {
  const { signal, deadlineMs = Number.POSITIVE_INFINITY } = waitOptions;
  const timer =
    deadlineMs <= timerMaximumMs ? setTimeout(() => giveUp("DEADLINE"), Math.max(0, deadlineMs)) : undefined;
  const abort = () => giveUp("ABORTED");
  signal?.addEventListener("abort", abort, { once: true });
  return () => {
    clearTimeout(timer);
    signal?.removeEventListener("abort", abort);
  };
}
