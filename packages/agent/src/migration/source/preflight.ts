/** Determines whether a guest can migrate live. It changes nothing, and serves both plans and actual migrations. */

import type { GuestId, HostId } from "@berth/claims";
import type { MigrationDriver, Obstacle, RunningGuest } from "@berth/drivers/migration-driver";
import { AgentError } from "@berth/runtime/agent-error";
import type { OfferedDisk } from "../calls.ts";
import type { MigrationContext } from "../context.ts";
import { directoryObstacle, offeredDisks } from "../disks/disk-images.ts";
import { chooseTransport, directOffer, type Transport } from "../link/transport.ts";
import { refuseIfAwaitingDisk } from "./awaited-disk.ts";
import { bootObstacle, reportedObstacle } from "./boot-obstacle.ts";

export interface LiveMethod {
  readonly how: "live";
  readonly running: RunningGuest;
  readonly disks: OfferedDisk[];
  readonly copied: readonly OfferedDisk[];
  readonly transport: Transport;
}

/** `boot`: the guest must restart on the destination. `stay`: it could not start there either. */
export type MigrationMethod = LiveMethod | ({ readonly how: "boot" | "stay" } & Obstacle);

/** Throws if the destination cannot accept the guest at this time. */
export async function preflight(
  context: MigrationContext,
  mover: MigrationDriver,
  guest: GuestId,
  to: HostId,
): Promise<MigrationMethod> {
  const { links, rpc, self } = context;
  if (!links.isUp(to)) throw new AgentError("AGENT_UNREACHABLE", `${to} is unreachable`);
  refuseIfAwaitingDisk(context, guest);
  // Do not access storage again that is known to hang at the destination.
  const known = kindOn(context, guest, to) === "unknown" ? bootObstacle(context, guest, to) : undefined;
  if (known !== undefined) return { how: "stay", ...known };
  const running = await mover.describe();
  const disks = await offeredDisks(running.disks);
  const there = await rpc.call(to, "examine", { guest, xml: running.xml, disks });
  if (there.refusal !== undefined) throw new AgentError("OPERATION_INVALID", there.refusal);
  const copied = disks.filter(({ target }) => there.copied.includes(target));
  // libvirt would block the next query until the running migration ends.
  if (await mover.progress()) throw new AgentError("OPERATION_INVALID", "it is already migrating");
  const reported = reportedObstacle(context, guest, to);
  if (reported !== undefined && (kindOn(context, guest, to) ?? "unknown") === "unknown")
    return { how: "stay", ...reported, ...(there.obstacle && { remedy: there.obstacle.remedy }) };
  const obstacle =
    // libvirt would hold its own check back until the job has ended.
    ((await runningJob(context, guest)) === undefined ? await mover.sourceObstacle() : undefined) ??
    (running.hasSnapshots ? snapshotObstacle(copied) : undefined) ??
    on(to, there.obstacle) ??
    on(self, await directoryObstacle(copied)) ??
    (await links.testLink(to, rpc));
  if (obstacle === undefined) {
    const offers = { here: await directOffer(context, mover), there: there.direct };
    const transport = await chooseTransport(context, to, offers);
    return { how: "live", running, disks, copied, transport };
  }
  const lacksData = there.lacksDisk && context.startCheck.waiver(guest) === undefined;
  // Before a host's first report, an obstacle to a live migration may also prevent a restart.
  const isUncertain = !context.readiness.hasReported(to) && (there.obstacle !== undefined || there.lacksDisk);
  return { how: reported !== undefined || lacksData || isUncertain ? "stay" : "boot", ...obstacle };
}

/** Names a job that a migration or a restart would break off. */
export async function runningJob(
  { hypervisors, exports }: MigrationContext,
  guest: GuestId,
): Promise<string | undefined> {
  return exports.isCloning(guest) ? "a clone" : (await hypervisors.of(guest)).histories?.jobs(guest)?.name;
}

function snapshotObstacle([copied]: readonly OfferedDisk[]): Obstacle | undefined {
  if (copied === undefined) return undefined;
  return {
    why: `a copy of ${copied.path} would lose its snapshots`,
    remedy: "delete the snapshots, or stop the guest and move its images to shared storage",
  };
}

function kindOn({ readiness }: MigrationContext, guest: GuestId, to: HostId) {
  return readiness.obstacleOn(to, guest)?.kind;
}

function on(host: HostId, obstacle: Obstacle | undefined): Obstacle | undefined {
  return obstacle && { ...obstacle, why: `on ${host}: ${obstacle.why}` };
}
