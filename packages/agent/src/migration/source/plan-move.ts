import {
  type GuestId,
  type HostId,
  migratingLive,
  type PlacementSnapshot,
  planLeaving,
  rulesBrokenByMoves,
} from "@berth/claims";
import { isActive, whyUnknown } from "@berth/model";
import { reasonOf } from "@berth/runtime/agent-error";
import { Uplinks } from "../../core/host-facts/uplinks.ts";
import type { CallRequest, MovePlan } from "../calls.ts";
import { isMovable, type MigrationContext, withMover } from "../context.ts";
import { copyBytes } from "../disks/disk-images.ts";
import { bootObstacle } from "./boot-obstacle.ts";
import { whyHeld } from "./held.ts";
import { preflight, runningJob } from "./preflight.ts";

const triedMax = 4;

export async function planMove(context: MigrationContext, request: CallRequest<"plan">): Promise<MovePlan> {
  const plan = await choose(context, request);
  if (plan.how === "stay" || plan.to === null) return plan;
  const placement = context.ownership.placement();
  const broken = rulesBrokenByMoves(placement, [{ guest: plan.guest, to: plan.to }], otherMoves(placement, request));
  const { drawbacks = [] } = placement.guests.find(({ guest }) => guest === plan.guest) ?? {};
  const remarks = [
    plan.reason,
    ...broken.map(({ reason }) => reason),
    ...(await sharedIsolatedBridges(context, plan.guest)).map(
      (name) => `bridge ${name} has no uplink, so it reaches only the guests that are on ${plan.to} too`,
    ),
    ...drawbacks
      .filter(({ host }) => host === plan.to || (request.to === undefined && host !== plan.from))
      .map(({ host, why }) => `${host === plan.to ? "on" : "not to"} ${host}: ${why}`),
  ];
  return {
    ...plan,
    reason: remarks.filter(Boolean).join("; ") || null,
    ...(broken.length > 0 && { broken_rules: broken }),
  };
}

/** Predicts the destinations of the guests that leave at the same time. A guest that cannot migrate may go elsewhere. */
function otherMoves(placement: PlacementSnapshot, { guest, among = [], alongside = [] }: CallRequest<"plan">) {
  const { apart, with: together } = placement.guests.find((each) => each.guest === guest)?.wishes ?? {};
  if ((apart ?? together) === undefined || among.length === 0) return alongside;
  const leaving = planLeaving({ ...placement, guests: placement.guests.map(migratingLive) }, [guest, ...among]);
  return [
    ...alongside,
    ...[...leaving].flatMap(([other, { host }]) => (host === null ? [] : { guest: other, to: host })),
  ];
}

/** The host's bridges without an uplink that connect the guest to other guests. */
async function sharedIsolatedBridges({ hypervisors }: MigrationContext, guest: GuestId): Promise<readonly string[]> {
  // The plan itself reports a hypervisor that does not respond.
  const wiring = await hypervisors
    .of(guest)
    .then(({ guestProbes }) => guestProbes?.wiring(guest))
    .catch(() => undefined);
  const uplinks = new Uplinks();
  return [...Map.groupBy(wiring?.hostBridges ?? [], (name) => name)]
    .filter(([name, own]) => uplinks.isIsolated(name) && uplinks.ports(name).length > own.length)
    .map(([name]) => name);
}

/** Without `to`, picks the best host that allows a live migration, or else the best on which the guest can restart. */
async function choose(context: MigrationContext, { guest, to, among = [] }: CallRequest<"plan">): Promise<MovePlan> {
  const current = context.board.inProgress(guest);
  if (current !== undefined && (to ?? current.to) === current.to) return { ...current, how: "live", remedy: null };
  const blank = { guest, from: context.self, reason: null, remedy: null, memory_bytes: 0, disk_bytes: 0 };
  const reason = current === undefined ? whyHeld(context, guest) : `it is migrating to ${current.to}`;
  if (reason !== undefined) return { ...blank, to: null, how: "stay", reason };
  if (to !== undefined) return { ...blank, to, ...(await planTo(context, guest, to)) };
  const all = context.ownership.placement();
  const snapshot = whyNeverLive(context, guest) === undefined ? { ...all, guests: all.guests.map(migratingLive) } : all;
  const plans: MovePlan[] = [];
  for (;;) {
    const hosts = snapshot.hosts.filter(({ host }) => plans.every((plan) => plan.to !== host));
    const placement = planLeaving({ ...snapshot, hosts }, [guest, ...among]).get(guest);
    if (!placement?.host || plans.length === triedMax) {
      const nowhere = {
        ...blank,
        to: null,
        how: "stay",
        reason: placement?.why ?? "policy does not want it to run",
      } as const;
      return plans.find(({ how }) => how === "boot") ?? plans[0] ?? nowhere;
    }
    const plan = { ...blank, to: placement.host, ...(await planTo(context, guest, placement.host)) };
    if (plan.how === "live") return plan;
    plans.push(plan);
  }
}

async function planTo(
  context: MigrationContext,
  guest: GuestId,
  to: HostId,
): Promise<Pick<MovePlan, "how"> & Partial<MovePlan>> {
  const boots = whyNeverLive(context, guest);
  const unfit = boots && bootObstacle(context, guest, to);
  if (unfit !== undefined) return { how: "stay", reason: `${boots?.reason}, and ${unfit.why}` };
  if (boots !== undefined) return { how: "boot", ...boots };
  try {
    const method = await withMover(context, guest, (mover) => preflight(context, mover, guest, to));
    if (method.how !== "live") return { how: method.how, reason: method.why, remedy: method.remedy };
    const disk_bytes = method.copied.reduce((sum, disk) => sum + copyBytes(disk), 0);
    const { transport } = method;
    const job = await runningJob(context, guest);
    const remarks = [
      context.exports.yields(guest)
        ? "its backup is ended, and repeated afterward"
        : job && `${job} is running, and it migrates only after that has ended`,
      ...(method.running.privateNetworks ?? []).map(
        (name) => `network ${name} has no uplink, so it reaches only the guests that are on ${to} too`,
      ),
      transport.kind === "relay" && transport.why && `it goes through the relay because ${transport.why}`,
    ];
    const reason = remarks.filter(Boolean).join("; ") || null;
    return { how: "live", memory_bytes: method.running.memoryBytes, disk_bytes, transport: transport.kind, reason };
  } catch (error) {
    return { how: "stay", reason: reasonOf(error) };
  }
}

function whyNeverLive(context: MigrationContext, guest: GuestId): { reason: string; remedy?: string } | undefined {
  const domain = context.domains.byName.get(guest);
  if (!isMovable(context.policy.promises.get(guest), context.config))
    return { reason: "only KVM guests can migrate live" };
  if (context.policy.modeOf(guest) !== "quorum")
    return { reason: "in gossip mode there are no voters to transfer its claim", remedy: "give it mode=quorum" };
  if (domain === undefined || !isActive(domain.state)) return { reason: "it is not running" };
  if (domain.state === "unknown") return { reason: `its state is unknown: ${whyUnknown(domain)}` };
  return (domain.cause ?? "job") === "job" ? undefined : { reason: `it is paused (${domain.cause})` };
}
