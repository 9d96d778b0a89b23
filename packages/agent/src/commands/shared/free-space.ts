import { setTimeout as delay } from "node:timers/promises";
import { formatBytes } from "@berth/model";
import { imageFiles } from "@berth/storage";
import { refusal } from "./task-context.ts";

/** Left free, because a full file system pauses every guest on it. */
const reserveBytes = 256 * 2 ** 20;

export async function requireSpace(directory: string, bytes: number): Promise<void> {
  const free = await imageFiles.freeBytes(directory);
  if (free < bytes + reserveBytes)
    throw refusal(
      `${directory} has ${formatBytes(free)} free, and needs ${formatBytes(bytes + reserveBytes)}; free some space there`,
    );
}

/** Each look starts a process, so the next one is due when 4 GiB a second could have reached the reserve. */
const pollMs = (freeBytes: number) => Math.min(2_000, Math.max(100, (freeBytes - reserveBytes) / 2 ** 22));

/** Aborts `work` once it reaches the reserve of a directory. Estimates can be too low, and guests write meanwhile. */
export async function withinReserve<Result>(
  directories: ReadonlySet<string>,
  signal: AbortSignal,
  work: (signal: AbortSignal) => Promise<Result>,
): Promise<Result> {
  const watch = new AbortController();
  const poll = async (directory: string) => {
    for (;;) {
      const free = await imageFiles.freeBytes(directory);
      if (free < reserveBytes)
        throw refusal(
          `the copy was ended, because ${directory} has only ${formatBytes(free)} left; free some space there`,
        );
      await delay(pollMs(free), undefined, { signal: watch.signal });
    }
  };
  for (const directory of directories) poll(directory).catch((error: unknown) => watch.abort(error));
  try {
    return await work(AbortSignal.any([signal, watch.signal]));
  } catch (error) {
    // The lack of space says more than the failure of the tool that it has ended.
    throw watch.signal.aborted ? watch.signal.reason : error;
  } finally {
    watch.abort();
  }
}
