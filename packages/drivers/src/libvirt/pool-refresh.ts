import { attributeOf, elementsOf, type XmlElement } from "@berth/domain-xml";
import { type Connection, connect } from "node-libvirt";
import { isDaemonError, isLibvirtCode } from "./libvirt-failure.ts";
import { rootOf } from "./migration/running-disks.ts";

/**
 * Refreshes the pools that do not list a volume which this domain or device names. A pool lists only the volumes that it
 * found at its last refresh, so it misses those that another host has created or that were inactive then. libvirt's
 * errors are ignored here; the call that needs the volume then reports what is missing.
 */
export async function refreshPoolsOf({ pools, volumes }: Connection, element: XmlElement): Promise<void> {
  for (const [poolName, volume] of volumesIn(element)) {
    try {
      const pool = await pools.lookupByName(poolName);
      await volumes.lookupByName(pool, volume).catch(async (error: unknown) => {
        if (!isLibvirtCode(error, "VIR_ERR_NO_STORAGE_VOL")) throw error;
        // libvirt stops a pool whose refresh fails. An iSCSI pool then logs out, under the guests that use it.
        if (attributeOf(rootOf(await pools.xml(pool)), "type") !== "iscsi") await pools.refresh(pool);
      });
    } catch (error) {
      if (!isDaemonError(error)) throw error;
    }
  }
}

/** Does the same for domains that libvirt will start by itself. */
export async function refreshPools(uri: string, domains: readonly XmlElement[]): Promise<void> {
  if (domains.flatMap(volumesIn).length === 0) return;
  await using connection = await connect(uri);
  for (const domain of domains) await refreshPoolsOf(connection, domain);
}

function volumesIn(element: XmlElement): (readonly [pool: string, volume: string])[] {
  const [pool, volume] = [attributeOf(element, "pool"), attributeOf(element, "volume")];
  return element.name === "source" && pool && volume ? [[pool, volume]] : elementsOf(element).flatMap(volumesIn);
}
