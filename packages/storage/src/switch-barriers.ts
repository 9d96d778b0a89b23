/** Reads and removes the barriers that a dead-man has left beside images. */
import { type SwitchBarrier, switchBarrierSuffix } from "@berth/claims";
import type { DiskHost } from "./classify.ts";
import { mountPointOf, statPaths } from "./inspect.ts";
import { runProbe } from "./probe-process.ts";

/** Returns the barriers by their image. A barrier that exists and cannot be read is undefined. */
export async function readSwitchBarriers(
  images: readonly string[],
  host: DiskHost,
): Promise<ReadonlyMap<string, SwitchBarrier | undefined>> {
  const statuses = await statPaths(
    images.map((image) => image + switchBarrierSuffix),
    host,
  );
  const barriers = new Map<string, SwitchBarrier | undefined>();
  for (const image of images) {
    const path = image + switchBarrierSuffix;
    const is = statuses.get(path)?.is;
    if (is === "missing" || is === "denied") continue;
    const output = await runProbe(mountPointOf(image, host), ["cat", "--", path]);
    barriers.set(image, parseBarrier(String(output?.stdout)));
  }
  return barriers;
}

export async function removeSwitchBarrier(image: string, host: DiskHost): Promise<void> {
  await runProbe(mountPointOf(image, host), ["rm", "-f", "--", image + switchBarrierSuffix]);
}

function parseBarrier(text: string): SwitchBarrier | undefined {
  try {
    const barrier = JSON.parse(text) as SwitchBarrier;
    return barrier.version === 1 && Array.isArray(barrier.switches) && barrier.record.epoch >= 0 ? barrier : undefined;
  } catch {
    return undefined;
  }
}
