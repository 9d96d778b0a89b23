import { setTimeout as delay } from "node:timers/promises";

/**
 * Polls until `probe` returns a value other than `undefined` or `false`. Unlike `vi.waitFor`, it works outside Vitest,
 * and an error from `probe` ends the wait.
 * @param details returns diagnostics to append to the timeout error
 */
export async function until<T>(
  what: string,
  probe: () => T | undefined | false | Promise<T | undefined | false>,
  withinMs: number,
  everyMs = 5,
  details?: () => string | Promise<string>,
): Promise<T> {
  for (const deadlineMs = performance.now() + withinMs; ; await delay(everyMs)) {
    const value = await probe();
    if (value !== undefined && value !== false) return value;
    if (performance.now() > deadlineMs)
      throw new Error(`timed out after ${withinMs / 1000} s: ${what}\n${(await details?.()) ?? ""}`.trimEnd());
  }
}
