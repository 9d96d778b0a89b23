import type { HostId } from "@berth/claims";
import { secretValue } from "@berth/drivers/driver-table";
import type { BerthConfig } from "@berth/runtime/config/berth-config";
import { runTool, type StorageHost } from "@berth/storage";

export function storageHostOf(config: BerthConfig, self: HostId): StorageHost {
  return { self, run: runTool, secret: (auth) => secretValue(config, auth) };
}
