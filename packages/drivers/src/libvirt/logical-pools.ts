import type { XmlElement } from "@berth/domain-xml";
import type { Connection } from "node-libvirt";
import { isAnswer, isLibvirtCode } from "./libvirt-failure.ts";
import { devicesOf, rootOf, stated } from "./migration/running-disks.ts";

/**
 * A `logical` pool lists only the volumes that were active at its last refresh, and libvirt starts no guest on another.
 * What libvirt refuses here is left to the start, which then says what is missing.
 */
export async function listActivatedVolumes({ pools, volumes }: Connection, domain: XmlElement): Promise<void> {
  for (const disk of devicesOf(domain, "disk")) {
    const [poolName, volume] = [stated(disk, "source", "pool"), stated(disk, "source", "volume")];
    if (poolName === undefined || volume === undefined) continue;
    try {
      const pool = await pools.lookupByName(poolName);
      await volumes.lookupByName(pool, volume).catch(async (error: unknown) => {
        if (!isLibvirtCode(error, "VIR_ERR_NO_STORAGE_VOL")) throw error;
        if (rootOf(await pools.xml(pool)).attributes.get("type") === "logical") await pools.refresh(pool);
      });
    } catch (error) {
      if (!isAnswer(error)) throw error;
    }
  }
}
