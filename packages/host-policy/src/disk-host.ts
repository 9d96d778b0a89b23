import { poolVolumes } from "@berth/drivers/driver-table";
import type { EnvironmentPromise } from "@berth/model";
import type { BerthConfig } from "@berth/runtime/config/berth-config";
import { diskHost, findInactiveVolumes } from "@berth/storage";
import { type CheckContext, effectiveDefinition } from "./effective-definition.ts";

/** libvirt is contacted only if a disk is a pool volume. */
export async function diskHostFor(
  promises: readonly EnvironmentPromise[],
  config: BerthConfig,
  recordedXml?: CheckContext["recordedXml"],
): Promise<CheckContext> {
  const sources = { volumeDir: config.volumeDir, recordedXml };
  const disks = promises.flatMap((promise) =>
    promise.kind === "guest" ? effectiveDefinition(promise, sources).disks : [],
  );
  const pools = poolVolumes(config);
  if (disks.some(({ type }) => type === "volume")) await pools.refresh();
  pools.close();
  const host = diskHost(pools.resolver);
  await findInactiveVolumes(disks, host);
  return Object.assign(host, sources);
}
