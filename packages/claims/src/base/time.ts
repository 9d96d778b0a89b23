/**
 * Deadlines on two clocks.
 *
 * A lease is safe if it ends at its holder before it ends at the voters. A machine has two clocks that can disagree:
 * boot time, which continues while the machine sleeps, and monotonic time, which does not. The holder uses whichever
 * shows more elapsed time, and the voter whichever shows less. A deadline is a pair of readings: it has passed for the
 * holder when *either* clock has reached it, and for the voter only when *both* have. The wall clock is never used
 * (protocol, step 3).
 */

/** One reading of both clocks, taken once at the beginning of a handler. Milliseconds, fractions allowed. */
export interface Now {
  /** Time since boot, sleep included (`CLOCK_BOOTTIME`, Node's `os.uptime()`). */
  readonly bootMs: number;
  /** Time since boot, sleep excluded (`CLOCK_MONOTONIC`, Node's `process.hrtime`). */
  readonly monoMs: number;
}

/** A point in time on both clocks of one machine. It is meaningless on another machine or after a reboot. */
export type Deadline = Now;

export function after(now: Now, ms: number): Deadline {
  return { bootMs: now.bootMs + ms, monoMs: now.monoMs + ms };
}

/** The earlier of two times, on each clock separately. */
export function earlier(a: Deadline, b: Deadline): Deadline {
  return { bootMs: Math.min(a.bootMs, b.bootMs), monoMs: Math.min(a.monoMs, b.monoMs) };
}

/** The later of two times, on each clock separately. */
export function later(a: Deadline, b: Deadline): Deadline {
  return { bootMs: Math.max(a.bootMs, b.bootMs), monoMs: Math.max(a.monoMs, b.monoMs) };
}

/** The holder's test: one clock at the deadline is enough. */
export function eitherPassed(deadline: Deadline, now: Now): boolean {
  return now.bootMs >= deadline.bootMs || now.monoMs >= deadline.monoMs;
}

/** The voter's test: both clocks must have reached the deadline. */
export function bothPassed(deadline: Deadline, now: Now): boolean {
  return now.bootMs >= deadline.bootMs && now.monoMs >= deadline.monoMs;
}

/** Time until the deadline passes for the holder; negative once it has. */
export function holderRemainingMs(deadline: Deadline, now: Now): number {
  return Math.min(deadline.bootMs - now.bootMs, deadline.monoMs - now.monoMs);
}

/** Time until the deadline passes for a voter; negative once it has. */
export function voterRemainingMs(deadline: Deadline, now: Now): number {
  return Math.max(deadline.bootMs - now.bootMs, deadline.monoMs - now.monoMs);
}

/** Elapsed time as the holder counts it: the larger value of the two clocks. */
export function holderElapsedMs(since: Now, now: Now): number {
  return Math.max(now.bootMs - since.bootMs, now.monoMs - since.monoMs);
}

/**
 * Whether two readings show that this machine's clocks agree; the agent refuses to start otherwise (protocol, step 3).
 * Sleep makes boot time run ahead of monotonic time, never behind.
 * @param toleranceMs resolution of the coarser clock. @default 20 (two ticks of `os.uptime()`)
 */
export function clocksUsable(first: Now, second: Now, toleranceMs = 20): boolean {
  const boot = second.bootMs - first.bootMs;
  const mono = second.monoMs - first.monoMs;
  return boot >= 0 && mono >= 0 && Math.abs(boot - mono) <= toleranceMs && second.bootMs + toleranceMs >= second.monoMs;
}

/** The shorter of the two clocks' readings, for a wait that must not end early. */
export function voterElapsedMs(since: Now, now: Now): number {
  return Math.min(now.bootMs - since.bootMs, now.monoMs - since.monoMs);
}
