import type { FoundDisk } from "@berth/records/disks";
import type { StateRecord } from "@berth/records/state-record";
import { diskHost, missingMountAbove } from "@berth/storage";

/**
 * Whether a file may be missing only because its storage is not mounted here. A local file is judged on its own host.
 * Hosts may mount a share at different points, so the recorded point counts only for a local one.
 */
export function isUnmounted(
  record: StateRecord | undefined,
  { place, shared }: { readonly place: string; readonly shared: boolean },
  here: FoundDisk | undefined,
): boolean {
  const hasOtherMount = shared ? !here?.shared : here?.mount !== (record?.extension?.mounts?.[place] ?? here?.mount);
  return hasOtherMount || missingMountAbove(place, diskHost()) !== undefined;
}
