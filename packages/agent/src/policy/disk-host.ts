import { poolVolumes } from "@berth/drivers/driver-table";
import type { EnvironmentPromise } from "@berth/model";
import type { BerthConfig } from "@berth/runtime/config/berth-config";
import { type DiskHost, diskHost, findInactiveVolumes } from "@berth/storage";
import { promisedDefinition } from "./promised-definition.ts";

/** libvirt is contacted only if a disk is a pool volume. */
export async function diskHostFor(promises: readonly EnvironmentPromise[], config: BerthConfig): Promise<DiskHost> {
  const disks = promises.flatMap((promise) => (promise.kind === "guest" ? promisedDefinition(promise).disks : []));
  const pools = poolVolumes(config);
  if (disks.some(({ type }) => type === "volume")) await pools.refresh();
  pools.close();
  const host = diskHost(pools.resolver);
  await findInactiveVolumes(disks, host);
  return host;
}
