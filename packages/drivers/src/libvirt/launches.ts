/**
 * libvirt locks a domain for much of its start, which takes seconds with a site's hook or a large guest. Every call that
 * lists domains waits for that lock and occupies one of libvirtd's workers. While guests start, polls therefore name the
 * other domains, and learn of new ones from events.
 */
import type { ObservedDomain } from "@berth/model";
import { settledWithin } from "@berth/runtime/process/settled-within";

/** A start waits this long for polls that began before it, and that would otherwise wait for its lock. */
const pollWaitMs = 1_000;

export class Launches {
  readonly #inProgress = new Map<string, { readonly before: ObservedDomain; readonly ended: Promise<void> }>();
  readonly #polls = new Set<Promise<unknown>>();
  readonly #remembered = new WeakSet<ObservedDomain>();

  /** The starting domains as they were before. They cannot execute yet, because only paused starts are listed. */
  get domains(): readonly ObservedDomain[] {
    return [...this.#inProgress.values()].map(({ before }) => before);
  }

  /** Whether a poll took this entry from {@link domains}, and not from libvirt. */
  isRemembered(domain: ObservedDomain): boolean {
    return this.#remembered.has(domain);
  }

  async run(before: ObservedDomain, start: () => Promise<void>): Promise<void> {
    const { promise: ended, resolve } = Promise.withResolvers<void>();
    this.#remembered.add(before);
    this.#inProgress.set(before.name, { before, ended });
    try {
      await settledWithin(pollWaitMs, ...this.#polls);
      await start();
    } finally {
      this.#inProgress.delete(before.name);
      resolve();
    }
  }

  async track<Result>(poll: Promise<Result>): Promise<Result> {
    this.#polls.add(poll);
    try {
      return await poll;
    } finally {
      this.#polls.delete(poll);
    }
  }

  /** A call about a starting domain waits here, where it holds none of the connection's few slots. */
  async whenEnded(name: string): Promise<void> {
    await this.#inProgress.get(name)?.ended;
  }
}
