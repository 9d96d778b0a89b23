import type { GuestId, HostId } from "@berth/claims";
import type { Obstacle } from "@berth/drivers/migration-driver";
import type { MigrationContext } from "../context.ts";

export function reportedObstacle({ readiness }: MigrationContext, guest: GuestId, to: HostId): Obstacle | undefined {
  const obstacle = readiness.obstacleOn(to, guest);
  return obstacle && { why: `on ${to}: ${obstacle.why}`, remedy: `provide that on ${to}` };
}

/** Also covers a host that has not reported its readiness yet, and may lack the guest's data. */
export function bootObstacle(context: MigrationContext, guest: GuestId, to: HostId): Obstacle | undefined {
  const { readiness, startCheck, self } = context;
  if (readiness.hasReported(to)) return reportedObstacle(context, guest, to);
  const local = startCheck.recordOf(guest)?.disks.find(({ shared }) => !shared);
  if (local === undefined || startCheck.waiver(guest) !== undefined) return undefined;
  return {
    why: `its disk ${local.source.place} is only on ${self}`,
    remedy: `try again when ${to} has reported its storage`,
  };
}
