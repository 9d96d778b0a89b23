export type StopOutcome = "stopped" | "timeout" | "aborted" | "lost";

/** A wait for one domain to stop. It is set up before the stop is requested, so that no event is missed. */
export interface ExpectedStop {
  /** May be called again after a timeout. */
  within(timeoutMs: number, signal?: AbortSignal): Promise<StopOutcome>;
  cancel(): void;
}

export class DomainStops {
  readonly #waiting = new Map<string, Set<(outcome: StopOutcome) => void>>();

  expect(uuid: string): ExpectedStop {
    const { promise, resolve } = Promise.withResolvers<StopOutcome>();
    const waiters = this.#waiting.get(uuid) ?? new Set();
    this.#waiting.set(uuid, waiters.add(resolve));
    let timer: NodeJS.Timeout | undefined;
    const onAbort = () => resolve("aborted");
    return {
      within: (timeoutMs, signal) => {
        const timeout = Promise.withResolvers<StopOutcome>();
        timer = setTimeout(timeout.resolve, timeoutMs, "timeout");
        if (signal?.aborted === true) resolve("aborted");
        signal?.addEventListener("abort", onAbort, { once: true });
        return Promise.race([promise, timeout.promise]);
      },
      cancel: () => {
        clearTimeout(timer);
        waiters.delete(resolve);
        if (waiters.size === 0 && this.#waiting.get(uuid) === waiters) this.#waiting.delete(uuid);
      },
    };
  }

  stopped(uuid: string): void {
    for (const resolve of this.#waiting.get(uuid) ?? []) resolve("stopped");
  }

  lost(): void {
    for (const waiters of this.#waiting.values()) for (const resolve of waiters) resolve("lost");
  }
}
