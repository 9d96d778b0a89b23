/** The shell commands that do for a disk what its back end does before a start. */
import { shellWord } from "@berth/model";
import { mayPromoteAlone } from "@berth/records/start/leaving";
import type { ClassifiedDisk, StorageHost } from "@berth/storage";

export interface DiskHandover {
  readonly commands: readonly string[];
  /** What the operator has to do or to know, as a clause. */
  readonly caveat?: string;
}

export interface DiskContext {
  readonly host: StorageHost;
  /** Whether no fleet remains that could start the guest elsewhere. */
  readonly isLast: boolean;
  /** Whether the guest's last run was on this host. */
  readonly ranHere: boolean;
  readonly hasReservations: boolean;
}

const activate = "lvchange --activate=y --ignoreactivationskip";

export async function diskHandover(disk: ClassifiedDisk, context: DiskContext): Promise<DiskHandover> {
  const { backend, location } = disk;
  const volume = location.device?.volume;
  const isInactive = volume !== undefined || backend.replication !== undefined;
  if (backend.shared && !context.isLast)
    return { commands: [], ...(isInactive && { caveat: "is not activated, because another host may use it" }) };
  if (backend.replication !== undefined) return replicaHandover(disk, context);
  // The agent does not activate a thin volume on shared storage either.
  const activates = volume !== undefined && !(backend.shared && volume.layout === "pooled");
  const isReserved = context.hasReservations && ["san", "lvm"].includes(backend.name);
  return {
    commands: activates ? [`${activate} ${shellWord(`${volume.group}/${volume.name}`)}`] : [],
    ...(isReserved && {
      caveat: "may have a SCSI reservation, for which nothing registers a new path; `sg_persist --out --clear` ends it",
    }),
  };
}

async function replicaHandover({ backend, location }: ClassifiedDisk, context: DiskContext): Promise<DiskHandover> {
  const state = await backend.replication?.(location, context.host);
  if (state === undefined || state.unmanaged !== undefined) return { commands: [] };
  const resource = shellWord(state.resource);
  if (!mayPromoteAlone({ ...state, isInSync: state.peer.isInSync, ranHere: context.ranHere }))
    return {
      commands: [],
      caveat: `is not promoted, because this replica may be outdated (${state.summary}). Once it is in sync, run \`drbdadm primary ${resource}\``,
    };
  const devices = `$(drbdadm sh-ll-dev ${resource}; drbdadm sh-md-dev ${resource})`;
  return {
    commands: [
      `for device in ${devices}; do [ "$device" = internal ] || [ -e "$device" ] || ${activate} "$device"; done`,
      `drbdadm adjust ${resource}`,
      `drbdadm primary ${resource}`,
      "udevadm settle",
    ],
  };
}
