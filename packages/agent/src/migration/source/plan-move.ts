/** How a guest would go, and where: what an operator is shown before anything is done. */

import { type GuestId, type HostId, migratingLive, planLeaving } from "@berth/claims";
import { isActive, whyUnknown } from "@berth/model";
import { reasonOf } from "@berth/runtime/agent-error";
import { copyBytes } from "../disks/disk-images.ts";
import type { MovePlan, CallRequest } from "../calls.ts";
import { isMovable, type MigrationContext, withMover } from "../context.ts";
import { bootObstacle } from "./boot-obstacle.ts";
import { whyHeld } from "./held.ts";
import { preflight } from "./preflight.ts";

/** Hosts that a plan looks at for one where the guest can go live. */
const triedMost = 4;

/** Without `to`: the best host to which it goes live, else the best on which it boots. */
export async function planMove(parts: MigrationContext, { guest, to, among = [] }: CallRequest<"plan">): Promise<MovePlan> {
  const underWay = parts.board.underWay(guest);
  if (underWay !== undefined && (to ?? underWay.to) === underWay.to) return { ...underWay, how: "live", remedy: null };
  const blank = { guest, from: parts.self, reason: null, remedy: null, memory_bytes: 0, disk_bytes: 0 };
  const reason = underWay === undefined ? whyHeld(parts, guest) : `it is migrating to ${underWay.to}`;
  if (reason !== undefined) return { ...blank, to: null, how: "stay", reason };
  if (to !== undefined) return { ...blank, to, ...(await planTo(parts, guest, to)) };
  const all = parts.ownership.placement();
  const books = whyNeverLive(parts, guest) === undefined ? { ...all, guests: all.guests.map(migratingLive) } : all;
  const plans: MovePlan[] = [];
  for (;;) {
    const hosts = books.hosts.filter(({ host }) => plans.every((plan) => plan.to !== host));
    const place = planLeaving({ ...books, hosts }, [guest, ...among]).get(guest);
    if (!place?.host || plans.length === triedMost) {
      const nowhere = {
        ...blank,
        to: null,
        how: "stay",
        reason: place?.why ?? "policy does not want it to run",
      } as const;
      return plans.find(({ how }) => how === "boot") ?? plans[0] ?? nowhere;
    }
    const plan = { ...blank, to: place.host, ...(await planTo(parts, guest, place.host)) };
    if (plan.how === "live") return plan;
    plans.push(plan);
  }
}

async function planTo(
  parts: MigrationContext,
  guest: GuestId,
  to: HostId,
): Promise<Pick<MovePlan, "how"> & Partial<MovePlan>> {
  const boots = whyNeverLive(parts, guest);
  const unfit = boots && bootObstacle(parts, guest, to);
  if (unfit !== undefined) return { how: "stay", reason: `${boots?.reason}, and ${unfit.why}` };
  if (boots !== undefined) return { how: "boot", ...boots };
  try {
    const way = await withMover(parts, guest, (mover) => preflight(parts, mover, guest, to));
    if (way.how !== "live") return { how: way.how, reason: way.why, remedy: way.remedy };
    const disk_bytes = way.copied.reduce((sum, disk) => sum + copyBytes(disk), 0);
    const { transport } = way;
    const reason = transport.kind === "relay" ? (transport.why ?? null) : null;
    return { how: "live", memory_bytes: way.running.memoryBytes, disk_bytes, transport: transport.kind, reason };
  } catch (error) {
    return { how: "stay", reason: reasonOf(error) };
  }
}

function whyNeverLive(parts: MigrationContext, guest: GuestId): { reason: string; remedy?: string } | undefined {
  const domain = parts.domains.byName.get(guest);
  if (!isMovable(parts.policy.promises.get(guest), parts.config)) return { reason: "only KVM guests can migrate live" };
  if (parts.policy.modeOf(guest) !== "quorum")
    return { reason: "in gossip mode there are no voters to transfer its claim", remedy: "give it mode=quorum" };
  if (domain === undefined || !isActive(domain.state)) return { reason: "it is not running" };
  if (domain.state === "unknown") return { reason: `its state is unknown: ${whyUnknown(domain)}` };
  return (domain.cause ?? "job") === "job" ? undefined : { reason: `it is paused (${domain.cause})` };
}
