export interface CallOptions {
  /** Cancels the wait. The daemon is not notified, so a call that was already sent continues there. */
  readonly signal?: AbortSignal | undefined;
  /** Timeout for the reply, including time in the queue. `Infinity` disables it. */
  readonly deadlineMs?: number | undefined;
}
