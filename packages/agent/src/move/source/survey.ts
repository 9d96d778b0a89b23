/** The check before a move: live, or why not. It changes nothing, and is the same for a plan and for the move itself. */
import type { GuestId, HostId } from "@berth/claims";
import { isActive } from "@berth/model";
import { AgentError, reasonOf } from "../../agent-error.ts";
import type { GuestMover, Obstacle, RunningGuest } from "../../ports/guest-mover.ts";
import { copyBytes, folderObstacle, offeredDisks } from "../disks/disk-images.ts";
import type { MovePlan, OfferedDisk } from "../move-calls.ts";
import { type MoveParts, withMover } from "../move-parts.ts";

/** All that a live move needs to know. */
export interface LiveWay {
  readonly how: "live";
  readonly running: RunningGuest;
  readonly disks: OfferedDisk[];
  readonly copied: readonly OfferedDisk[];
}

/** `stay`: it would not boot there either, for its disks are here. */
export type Way = LiveWay | ({ readonly how: "boot" | "stay" } & Obstacle);

/** Hosts that a plan looks at for one where the guest can go live. */
const triedMost = 4;

/** Throws where the destination does not take the guest at this moment. */
export async function survey(parts: MoveParts, mover: GuestMover, guest: GuestId, to: HostId): Promise<Way> {
  const { links, exchange, self } = parts;
  if (!links.isUp(to)) throw new AgentError("AGENT_UNREACHABLE", `${to} is not heard`);
  if (!links.knowsMoves(to))
    return { how: "boot", why: `the release on ${to} has no live moves`, remedy: `upgrade Berth on ${to}` };
  const running = await mover.describe();
  const disks = await offeredDisks(running.disks);
  const there = await exchange.ask(to, "examine", { guest, xml: running.xml, disks });
  if (there.refusal !== undefined) throw new AgentError("OPERATION_INVALID", there.refusal);
  const copied = disks.filter(({ target }) => there.copied.includes(target));
  // libvirt would let the next question wait for that one.
  if (await mover.progress()) throw new AgentError("OPERATION_INVALID", "it is migrating already");
  const obstacle =
    (await mover.obstacleToLeave()) ??
    on(to, there.obstacle) ??
    on(self, await folderObstacle(copied)) ??
    (await links.tryOut(to, exchange));
  if (obstacle === undefined) return { how: "live", running, disks, copied };
  const beginsAnew = parts.promiseOf(guest)?.resources.baseline !== undefined;
  return { how: there.lacksDisk && !beginsAnew ? "stay" : "boot", ...obstacle };
}

function on(host: HostId, obstacle: Obstacle | undefined): Obstacle | undefined {
  return obstacle && { ...obstacle, why: `on ${host}: ${obstacle.why}` };
}

/** Without `to`: the best host to which it goes live, else the best on which it boots. */
export async function planMove(parts: MoveParts, guest: GuestId, to: HostId | undefined): Promise<MovePlan> {
  const underWay = parts.board.underWay(guest);
  if (underWay !== undefined && (to ?? underWay.to) === underWay.to) return { ...underWay, how: "live", remedy: null };
  const hosts = to === undefined ? parts.links.heard.slice(0, triedMost) : [to];
  const plans: MovePlan[] = [];
  const blank = { guest, from: parts.self, reason: null, remedy: null, memory_bytes: 0, disk_bytes: 0 };
  const boots = whyNeverLive(parts, guest);
  if (boots !== undefined) return { ...blank, to: to ?? null, how: "boot", ...boots };
  for (const host of hosts) {
    const plan = { ...blank, to: host, ...(await planTo(parts, guest, host)) };
    if (plan.how === "live") return plan;
    plans.push(plan);
  }
  const nowhere = { ...blank, to: null, how: "stay", reason: "no other host can take it" } as const;
  return plans.find(({ how }) => how === "boot") ?? plans[0] ?? nowhere;
}

async function planTo(
  parts: MoveParts,
  guest: GuestId,
  to: HostId,
): Promise<Pick<MovePlan, "how"> & Partial<MovePlan>> {
  try {
    const way = await withMover(parts, guest, (mover) => survey(parts, mover, guest, to));
    if (way.how !== "live") return { how: way.how, reason: way.why, remedy: way.remedy };
    const disk_bytes = way.copied.reduce((sum, disk) => sum + copyBytes(disk), 0);
    return { how: "live", memory_bytes: way.running.memoryBytes, disk_bytes };
  } catch (error) {
    return { how: "stay", reason: reasonOf(error) };
  }
}

function whyNeverLive(parts: MoveParts, guest: GuestId): { reason: string; remedy?: string } | undefined {
  const domain = parts.domainOf(guest);
  if (!parts.isMovable(guest)) return { reason: "only guests of KVM move live" };
  if (!parts.isQuorum(guest))
    return { reason: "in gossip mode no voters hand its claim over", remedy: "give it mode=quorum" };
  if (domain === undefined || !isActive(domain.state)) return { reason: "it does not run" };
  return (domain.cause ?? "job") === "job" ? undefined : { reason: `it is paused (${domain.cause})` };
}
