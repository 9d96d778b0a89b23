/** A former member has no hook that refuses a start, so it must keep no definition that opens the fleet's disks. */

import { existsSync } from "node:fs";
import { versionHost } from "@berth/claims";
import { HypervisorConnections } from "@berth/drivers/hypervisor-connections";
import { isComplete } from "@berth/records/state-record";
import type { BerthConfig } from "@berth/runtime/config/berth-config";
import { definitionsPath } from "../../store/definitions-path.ts";
import { undefineWithCopy } from "./guest-metadata.ts";
import { StateRecordStore } from "./state-record-store.ts";

/**
 * Undefines the inactive guests that another host has run since, or that the fleet can start from shared storage.
 * @param isRemoved false if the fleet may be dissolving, so that a guest's last host must keep it
 * @returns their names
 * @throws AgentError if the hypervisor does not respond
 */
export async function removeFleetDefinitions(
  config: BerthConfig,
  self: string,
  isRemoved: boolean,
): Promise<readonly string[]> {
  if (!existsSync(definitionsPath(config.stateDir))) return [];
  const store = new StateRecordStore(config);
  const superseded = store.guests.flatMap((guest) => {
    const record = store.get(guest);
    if (record === undefined || record.disks.length === 0) return [];
    const isUsableElsewhere =
      isRemoved &&
      record.extension?.off !== "removed" &&
      isComplete(record) &&
      record.disks.every(({ shared }) => shared);
    return record.host !== versionHost(self) || isUsableElsewhere ? record : [];
  });
  const connections = new HypervisorConnections({ config });
  const removed: string[] = [];
  try {
    for (const { guest, uuid, xml, extension } of superseded) {
      const type = /^<domain type=.xen/.test(xml) ? "xen" : /^<domain type=.lxc/.test(xml) ? "zone" : "kvm";
      const hypervisor = await connections.get(connections.uriOf(type));
      for (const name of [guest, ...(extension?.formerNames ?? [])])
        for (const each of [uuid, ...(extension?.formerUuids ?? [])])
          if (await undefineWithCopy(hypervisor, { name, uuid: each }, config.stateDir)) removed.push(name);
    }
  } finally {
    await connections.close();
  }
  return removed;
}

export { drbdLeaveWarning } from "@berth/storage";
