import type { XmlElement } from "@berth/domain-xml";
import type { Connection } from "node-libvirt";
import { isDaemonError, isLibvirtCode } from "./libvirt-failure.ts";
import { childAttribute, devicesOf, rootOf } from "./migration/running-disks.ts";

/**
 * Refreshes `logical` pools that do not list one of the domain's volumes. Such a pool lists only the volumes that were
 * active at its last refresh, and libvirt starts no guest on an unlisted volume. libvirt's errors are ignored here; the
 * start then reports what is missing.
 */
export async function listActivatedVolumes({ pools, volumes }: Connection, domain: XmlElement): Promise<void> {
  for (const disk of devicesOf(domain, "disk")) {
    const [poolName, volume] = [childAttribute(disk, "source", "pool"), childAttribute(disk, "source", "volume")];
    if (poolName === undefined || volume === undefined) continue;
    try {
      const pool = await pools.lookupByName(poolName);
      await volumes.lookupByName(pool, volume).catch(async (error: unknown) => {
        if (!isLibvirtCode(error, "VIR_ERR_NO_STORAGE_VOL")) throw error;
        if (rootOf(await pools.xml(pool)).attributes.get("type") === "logical") await pools.refresh(pool);
      });
    } catch (error) {
      if (!isDaemonError(error)) throw error;
    }
  }
}
