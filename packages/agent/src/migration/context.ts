import type { GuestId, HostId } from "@berth/claims";
import { driverOf, openGuestMover } from "@berth/drivers/driver-table";
import type { MigrationDriver } from "@berth/drivers/migration-driver";
import { type GuestPromise, isManagedType } from "@berth/model";
import type { Readiness } from "@berth/records/readiness/readiness";
import type { Recorder } from "@berth/records/recorder/recorder";
import type { StartCheck } from "@berth/records/start/start-check";
import type { BerthConfig } from "@berth/runtime/config/berth-config";
import type { HostContext } from "../core/host-context.ts";
import type { ProtocolLoop } from "../core/protocol-loop.ts";
import type { Caller } from "../core/rpc.ts";
import type { HostHypervisors } from "../guests/host-hypervisors.ts";
import type { OwnStarts } from "../guests/own-starts.ts";
import type { DiskAccess } from "../storage/disk-access.ts";
import type { GuestMetadata } from "../storage/records/guest-metadata.ts";
import type { moveCalls } from "./calls.ts";
import type { DiskLedger } from "./disks/disk-ledger.ts";
import type { FleetLinks } from "./link/fleet-links.ts";
import type { MigrationList } from "./migration-list.ts";

export interface MigrationDependencies
  extends Pick<HostContext, "config" | "agent" | "clock" | "eventLog" | "events" | "policy" | "domains" | "ownership"> {
  readonly rpc: Caller<typeof moveCalls>;
  readonly protocol: Pick<ProtocolLoop, "handle">;
  readonly hypervisors: Pick<HostHypervisors, "of">;
  readonly readiness: Pick<Readiness, "obstacleOn" | "hasReported" | "refresh" | "request">;
  readonly startCheck: Pick<StartCheck, "recordOf" | "waiver" | "leftovers" | "baseObstacles" | "shareObstacle">;
  readonly recorder: { readonly machine: Pick<Recorder, "detachHistory" | "reattachHistory"> };
  readonly metadata: Pick<GuestMetadata, "installHistory" | "removeDefinition">;
  readonly diskAccess: Pick<DiskAccess, "use">;
  /** Berth's own backups and clones, which libvirt does not tell from those of other tools. */
  readonly exports: {
    yields(guest: GuestId): boolean;
    isCloning(guest: GuestId): boolean;
    interrupt(guest: GuestId, why: string): Promise<void>;
  };
  readonly ownStarts: Pick<OwnStarts, "during">;
}

export interface MigrationContext extends MigrationDependencies {
  readonly self: HostId;
  readonly links: FleetLinks;
  readonly ledger: DiskLedger;
  readonly board: MigrationList;
}

export function isMovable(promise: GuestPromise | undefined, config: BerthConfig): boolean {
  return promise !== undefined && !isManagedType(promise.type) && driverOf(promise.type, config).migrate !== undefined;
}

export async function openMover(
  { config, hypervisors, agent }: MigrationDependencies,
  guest: GuestId,
): Promise<MigrationDriver> {
  return openGuestMover(await hypervisors.of(guest), guest, agent.runDir, config);
}

export async function withMover<Result>(
  deps: MigrationDependencies,
  guest: GuestId,
  work: (mover: MigrationDriver) => Promise<Result>,
): Promise<Result> {
  const mover = await openMover(deps, guest);
  try {
    return await work(mover);
  } finally {
    await mover.close();
  }
}
